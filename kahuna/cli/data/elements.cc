#include "kahuna/cli/data/elements.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>

#include "kahuna/cli/data/stream_json.h"
#include "kahuna/text/encoding.h"

namespace kahuna::cli {
namespace {

using collections::Item;
using collections::Type;

bool has_pairs(Type type) {
  return type == Type::kHash || type == Type::kSortedSet;
}

Result<std::string> text_in(const text::Json& json, bool is_base64) {
  if (json.kind != text::Json::Kind::kString && json.kind != text::Json::Kind::kNumber)
    return fail(ErrorCode::kInvalid, "an element must be a string or a number");
  if (!is_base64) return json.text;
  std::optional<std::string> bytes = text::from_base64(json.text);
  if (!bytes) return fail(ErrorCode::kInvalid, "an element is not base64");
  return *std::move(bytes);
}

Result<Item> item_in(const text::Json& json, Type type, bool is_base64) {
  const bool has_deadline = type == Type::kHash && json.items.size() == 3;
  if (has_pairs(type) &&
      (json.kind != text::Json::Kind::kArray || (json.items.size() != 2 && !has_deadline)))
    return fail(ErrorCode::kInvalid, "the elements of a hash or a zset are arrays of two items");
  Item item;
  if (has_deadline) {
    const std::string& time = json.items[2].text;
    const auto [end, error] =
        std::from_chars(time.data(), time.data() + time.size(), item.expires_ms);
    if (error != std::errc() || end != time.data() + time.size() || item.expires_ms <= 0 ||
        item.expires_ms > collections::kFieldDeadlineMsMax)
      return fail(ErrorCode::kInvalid,
                  "the third item of a field is its end, in milliseconds since 1970");
  }
  ASSIGN_OR_RETURN(item.name, text_in(has_pairs(type) ? json.items[0] : json, is_base64));
  if (type == Type::kHash) {
    ASSIGN_OR_RETURN(item.value, text_in(json.items[1], is_base64));
  } else if (type == Type::kSortedSet) {
    const std::string& score = json.items[1].text;
    const auto [end, error] =
        std::from_chars(score.data(), score.data() + score.size(), item.score);
    if (error != std::errc() || end != score.data() + score.size() || std::isnan(item.score))
      return fail(ErrorCode::kInvalid, R"(a score must be a number, "inf" or "-inf")");
  }
  const size_t most = collections::kElementBytesMax;
  if (std::max(item.name.size(), item.value.size()) <= most) return item;
  return fail(ErrorCode::kInvalid, fmt::format("an element exceeds {} bytes", most));
}

}  // namespace

void add_elements(text::Object& out, const KeyEntry& entry) {
  if (entry.stream) return add_stream(out.text("redis_type", name_of(entry.type)), *entry.stream);
  const bool is_text = std::ranges::all_of(entry.elements, [](const Item& item) {
    return text::is_utf8(item.name) && text::is_utf8(item.value);
  });
  const auto quoted = [is_text](const std::string& bytes) {
    return text::quoted(is_text ? bytes : text::to_base64(bytes));
  };
  std::vector<std::string> items;
  for (const Item& item : entry.elements) {
    if (item.expires_ms != 0)
      items.push_back(
          text::list_of({quoted(item.name), quoted(item.value), std::to_string(item.expires_ms)}));
    else if (entry.type == Type::kHash)
      items.push_back(text::list_of({quoted(item.name), quoted(item.value)}));
    else if (entry.type != Type::kSortedSet)
      items.push_back(quoted(item.name));
    else if (std::isinf(item.score))
      items.push_back(fmt::format(R"([{},"{}"])", quoted(item.name), item.score));
    else
      items.push_back(fmt::format("[{},{}]", quoted(item.name), item.score));
  }
  out.text("redis_type", name_of(entry.type));
  out.raw(is_text ? "elements" : "elements_base64", text::list_of(items));
}

Result<> read_elements(std::string_view type, const text::Json& list, bool is_base64,
                       KeyEntry& entry) {
  for (const Type each : {Type::kHash, Type::kList, Type::kSet, Type::kSortedSet, Type::kStream})
    if (name_of(each) == type) entry.type = each;
  if (entry.type == Type::kString)
    return fail(ErrorCode::kInvalid, "'redis_type' must be hash, list, set, zset or stream");
  if (entry.type == Type::kStream) {
    ASSIGN_OR_RETURN(auto stream, stream_in(list, is_base64));
    entry.stream = std::make_shared<const collections::WholeStream>(std::move(stream));
    return {};
  }
  if (list.kind != text::Json::Kind::kArray || list.items.empty())
    return fail(ErrorCode::kInvalid, "'elements' must be an array with one element at least");
  for (const text::Json& each : list.items) {
    ASSIGN_OR_RETURN(entry.elements.emplace_back(), item_in(each, entry.type, is_base64));
  }
  return {};
}

}  // namespace kahuna::cli
