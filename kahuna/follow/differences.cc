#include "kahuna/follow/differences.h"

#include <algorithm>
#include <tuple>

#include "kahuna/collections/hyperloglog.h"
#include "kahuna/partition/format/held_keys.h"
#include "kahuna/text/encoding.h"
#include "kahuna/text/writer.h"

namespace kahuna::follow {
namespace {

using collections::Item;
using collections::Type;
using collections::WholeGroup;
using collections::WholeStream;

std::string shown_name(std::string_view name) {
  return text::quoted(text::printable(name.substr(0, 60)));
}

std::string both_sides(const std::string& what, const std::string& source,
                       const std::string& copy) {
  return what + " is " + source + " in Redis, and " + copy + " in Kahuna";
}

std::string difference_of_strings(const std::string& source, const std::string& copy) {
  if (source == copy) return "";
  const auto one = collections::HyperLogLog::read(source);
  const auto other = collections::HyperLogLog::read(copy);
  return one && other && one->has_registers_of(*other) ? "" : "the values differ";
}

std::string difference_of_items(Type type, std::vector<Item>& source, std::vector<Item>& copy) {
  if (type != Type::kList)
    for (std::vector<Item>* items : {&source, &copy}) std::ranges::sort(*items, {}, &Item::name);
  const auto [one, other] = std::ranges::mismatch(source, copy);
  if (one == source.end() && other == copy.end()) return "";
  if (type == Type::kList)
    return "the lists differ from index " + std::to_string(one - source.begin()) + " on";
  if (other == copy.end() || (one != source.end() && one->name < other->name))
    return "Kahuna lacks the element " + shown_name(one->name);
  if (one == source.end() || other->name < one->name)
    return "Redis lacks the element " + shown_name(other->name);
  return "the element " + shown_name(one->name) + " differs";
}

bool has_same_progress(const WholeGroup& one, const WholeGroup& other) {
  const auto owner = [](const collections::PendingEntry& each) {
    return std::tie(each.id, each.consumer);
  };
  return one.name == other.name && one.last_id == other.last_id &&
         std::ranges::equal(one.pending, other.pending, {}, owner, owner);
}

std::string difference_of_streams(WholeStream& source, WholeStream& copy) {
  const auto content = [](const collections::StreamEntry& each) {
    return std::tie(each.id, each.fields);
  };
  if (!std::ranges::equal(source.entries, copy.entries, {}, content, content))
    return "the entries differ";
  if (source.history.last_id != copy.history.last_id)
    return both_sides("the last id", source.history.last_id.text(), copy.history.last_id.text());
  for (WholeStream* stream : {&source, &copy})
    std::ranges::sort(stream->groups, {}, &WholeGroup::name);
  const auto [one, other] = std::ranges::mismatch(source.groups, copy.groups, has_same_progress);
  if (one == source.groups.end() && other == copy.groups.end()) return "";
  return "the group " + shown_name((one == source.groups.end() ? other : one)->name) + " differs";
}

// Whether nothing is left that the other side must have.
bool drop_optional(ComparedKey* key, int64_t until_ms) {
  if (!key) return true;
  std::erase_if(key->value.items, [&](const Item& item) {
    return item.expires_ms != 0 && item.expires_ms <= until_ms;
  });
  return (key->value.items.empty() && key->value.type != Type::kStream) ||
         key->expires_ms.value_or(INT64_MAX) <= until_ms;
}

std::string difference_of_expiries(const ComparedKey& source, const ComparedKey& copy,
                                   int64_t now_ms) {
  // -1: none
  const auto left_ms = [now_ms](const ComparedKey& key) {
    if (!key.expires_ms) return int64_t{-1};
    return std::min(std::max(*key.expires_ms, now_ms) - now_ms, partition::kOwnTtlMsMax);
  };
  const int64_t one = left_ms(source), other = left_ms(copy);
  // A longer time is cut to the longest one when it is written, and falls from there.
  const bool is_cut = one == partition::kOwnTtlMsMax && other > one - partition::kYearMs;
  if ((one < 0) == (other < 0) && (std::abs(one - other) <= kDeadlineToleranceMs || is_cut))
    return "";
  const auto shown = [](int64_t ms) { return ms < 0 ? "none" : std::to_string(ms) + " ms"; };
  return both_sides("the time to live", shown(one), shown(other));
}

}  // namespace

std::string first_difference(ComparedKey* source, ComparedKey* copy, int64_t now_ms,
                             int64_t optional_until_ms) {
  const bool is_source_optional = drop_optional(source, optional_until_ms);
  const bool is_copy_optional = drop_optional(copy, optional_until_ms);
  if (!copy) return is_source_optional ? "" : "Kahuna lacks it";
  if (!source) return is_copy_optional ? "" : "Redis lacks it";
  const Type type = source->value.type;
  if (type != copy->value.type)
    return both_sides("the type", std::string(name_of(type)),
                      std::string(name_of(copy->value.type)));
  const std::string difference =
      type == Type::kStream ? difference_of_streams(source->value.stream, copy->value.stream)
      : type == Type::kString
          ? difference_of_strings(source->value.items.at(0).name, copy->value.items.at(0).name)
          : difference_of_items(type, source->value.items, copy->value.items);
  return difference.empty() ? difference_of_expiries(*source, *copy, now_ms) : difference;
}

}  // namespace kahuna::follow
