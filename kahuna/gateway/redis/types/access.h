// Opens, lists and stores collections for commands. A command stores only after its last check, so
// that an error reply has changed nothing.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "kahuna/collections/collection.h"
#include "kahuna/gateway/redis/types/arguments.h"

namespace kahuna::gateway::redis::types {

using collections::Collection;
using collections::Direction;
using collections::Element;
using collections::Item;
using collections::Type;
using Items = std::vector<Item>;

// A missing key is an empty collection of `type`. A key of neither type is refused.
Result<Collection> open_key(Database& db, std::string_view key, Type type);
Result<Collection> open_key(Database& db, std::string_view key, Type type, Type other_type);
// Keeps the key's expiry. Removes the key of an empty collection.
Result<> store(Database& db, Collection& collection);
// Replaces the key and its expiry, and replies with the number of elements.
Result<Reply> store_new(Database& db, std::string_view key, Type type, const Items& items);

// Makes an error reply of a limit that a change exceeds.
template <class T>
Result<T> within_limits(Result<T> result) {
  if (!result && result.error().code == ErrorCode::kTooLarge) return refuse(result.error().text);
  return result;
}

// Counts one element of a reply or of an intermediate result.
Result<> reserve_element(Database& db, size_t bytes);
// These count the elements that they return.
Result<Items> all_items(Database& db, Collection& collection);
Result<Items> items_at(Database& db, Collection& collection, Ranks ranks,
                       Direction direction = Direction::kForward);
// Distinct elements, or with a negative count, elements that may repeat.
Result<Items> random_items(Database& db, Collection& collection, int64_t count);
// Removes up to `count` elements from one end of a list or a sorted set, and stores it.
Result<Items> pop_items(Database& db, Collection& collection, bool is_high, uint64_t count);
// Pops from the first key that exists.
struct Popped {
  std::string_view key;
  Items items;  // empty: no key exists
};
Result<Popped> pop_first(Database& db, Type type, const MultiPop& pop);

Reply count_reply(uint64_t count);
Reply bulk_reply(std::string_view text);
Reply score_reply(double score);
inline Reply nil_list() {
  return {.kind = Reply::Kind::kNilList};
}
// The names, each followed by its value or score if the kind is kMap or kPairs.
Reply items_reply(Items items, Reply::Kind kind = Reply::Kind::kList, Type type = Type::kSet);
// A list that moves its items, which an initializer list would copy.
template <class... Replies>
Reply list_reply(Replies... replies) {
  Reply list = Reply::list({});
  (list.items.push_back(std::move(replies)), ...);
  return list;
}

}  // namespace kahuna::gateway::redis::types
