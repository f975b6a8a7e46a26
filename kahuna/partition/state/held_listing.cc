#include "kahuna/partition/state/held_listing.h"

#include <algorithm>

#include "kahuna/partition/format/held_keys.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/indexes/transactions.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::partition {
namespace {

constexpr size_t kHeldPageKeys = 1000, kHeldPageBytes = size_t{256} << 10;

flatbuffers::Offset<keys::ListHeld> put_held_query(flatbuffers::FlatBufferBuilder& builder,
                                                   const HeldQuery& query) {
  const auto from = bytes_in(builder, query.from), after = bytes_in(builder, query.after.position);
  return keys::CreateListHeld(builder, from, query.after.deadline.value(), after,
                              query.within_ms.value_or(-1));
}

HeldQuery held_query_of(const keys::ListHeld& table) {
  return {text_of(table.from()),
          {LogTime(table.after_deadline()), text_of(table.after_position())},
          table.within_ms() < 0 ? std::nullopt : std::optional(table.within_ms())};
}

// The page of the query, without the step to the next partition.
Result<HeldPage> list_held(StateMachine& state, const HeldQuery& query, LogTime now) {
  const int64_t end_ms = query.within_ms ? held_ttl_ms(query.within_ms) : kHeldForEverMs;
  const LogTime first(now.value() + kHeldMsMin), last(now.value() + end_ms);
  ASSIGN_OR_RETURN(std::vector<Mortal> found,
                   state.first_mortal(std::max(query.after, Mortal{first, {}}), kHeldPageKeys));
  std::ranges::sort(found);
  found.erase(std::ranges::unique(found).begin(), found.end());
  HeldPage page;
  size_t bytes = 0;
  for (const Mortal& each : found) {
    if (query.within_ms && each.deadline > last) break;
    page.keys.push_back(key_of(each.position));
    bytes += each.position.size();
    if (page.keys.size() < kHeldPageKeys && bytes < kHeldPageBytes) continue;
    page.next = HeldQuery{query.from, each, query.within_ms};
    return page;
  }
  for (const auto& [position, intent] : state.transactions().intents())
    if (const auto ttl_ms = static_cast<int64_t>(intent.ttl_ms);
        is_held_ttl(ttl_ms) && ttl_ms <= end_ms && page.keys.size() < 2 * kHeldPageKeys)
      page.keys.push_back(key_of(position));
  return page;
}

}  // namespace

std::string encode_held_query(const HeldQuery& query) {
  return make_body([&](auto& builder) { return put_held_query(builder, query); });
}

std::optional<HeldQuery> decode_held_query(std::string_view body) {
  const auto table = Body<keys::ListHeld>::read(body);
  return table ? std::optional(held_query_of(**table)) : std::nullopt;
}

std::optional<HeldPage> decode_held_page(std::string_view body) {
  const auto table = Body<keys::HeldKeys>::read(body);
  if (!table) return std::nullopt;
  HeldPage page;
  for (const keys::Listed* item : all((*table)->items())) page.keys.push_back(text_of(item->key()));
  page.epoch = (*table)->epoch();
  if ((*table)->next()) page.next = held_query_of(*(*table)->next());
  return page;
}

Result<Answer> read_held_keys(StateMachine& state, const Query& query) {
  const std::optional<HeldQuery> wanted = decode_held_query(query.body);
  if (!wanted) return fail(ErrorCode::kInvalid, "the request's body is malformed");
  if (!state.descriptor().contains(wanted->from))
    return fail(ErrorCode::kWrongPartition, "the position belongs to another partition");
  if (!state.has_all_deadlines())
    return fail(ErrorCode::kUnavailable, "this node is still indexing its keys; try again");
  ASSIGN_OR_RETURN(HeldPage page, list_held(state, *wanted, state.key_time(query.now)));
  if (!page.next && !state.descriptor().end.empty())
    page.next = HeldQuery{.from = state.descriptor().end, .within_ms = wanted->within_ms};
  return Answer{.body = make_body([&](auto& builder) {
                  std::vector<flatbuffers::Offset<keys::Listed>> items;
                  for (const std::string& key : page.keys)
                    items.push_back(keys::CreateListed(builder, bytes_in(builder, key)));
                  const auto list = builder.CreateVector(items);
                  flatbuffers::Offset<keys::ListHeld> next;
                  if (page.next) next = put_held_query(builder, *page.next);
                  return keys::CreateHeldKeys(builder, list, next, state.import_epoch());
                })};
}

}  // namespace kahuna::partition
