#include "kahuna/gateway/redis/types/access.h"

#include <algorithm>
#include <set>

#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/protocol/limits.h"

namespace kahuna::gateway::redis::types {
namespace {

static_assert(collections::kStoredBytesMax == partition::kValueBytesMax);

constexpr size_t kPerElementBytes = 64;

}  // namespace

Result<Collection> open_key(Database& db, std::string_view key, Type type) {
  return open_key(db, key, type, type);
}

Result<Collection> open_key(Database& db, std::string_view key, Type type, Type other_type) {
  ASSIGN_OR_RETURN(Database::Seen seen, db.lookup(key));
  if (!seen.exists) return Collection::open(db, key, type);
  const Type found = collections::type_of(seen.value);
  if (found != type && found != other_type) return refuse(wrong_type());
  return Collection::open(db, key, found, std::move(seen.value));
}

Result<> store(Database& db, Collection& collection) {
  if (collection.expired_fields() > 0) db.notify(collection.key(), "hexpired");
  ASSIGN_OR_RETURN(const std::string value, within_limits(collection.save()));
  if (!value.empty())
    db.replace(collection.key(), value);
  else
    db.remove(collection.key());
  return {};
}

Result<Reply> store_new(Database& db, std::string_view key, Type type, const Items& items) {
  if (items.empty()) {
    ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(key));
    if (seen.exists) db.remove(key);
    return count_reply(0);
  }
  ASSIGN_OR_RETURN(Collection collection, Collection::open(db, key, type));
  for (const Item& item : items) RETURN_IF_ERROR(within_limits(collection.put(item.view())));
  ASSIGN_OR_RETURN(const std::string value, within_limits(collection.save()));
  db.put(key, value, std::nullopt);
  return count_reply(items.size());
}

Result<> reserve_element(Database& db, size_t bytes) {
  return db.reserve(bytes + kPerElementBytes);
}

Result<Items> all_items(Database& db, Collection& collection) {
  return collection.items([&](size_t bytes) { return reserve_element(db, bytes); });
}

Result<Items> items_at(Database& db, Collection& collection, Ranks ranks, Direction direction) {
  Items items;
  const auto add = [&](const Element& element) -> Result<bool> {
    RETURN_IF_ERROR(reserve_element(db, element.name.size() + element.value.size()));
    items.push_back(Item::of(element));
    return true;
  };
  RETURN_IF_ERROR(collection.visit(ranks.first, ranks.count, direction, add));
  return items;
}

Result<Items> random_items(Database& db, Collection& collection, int64_t count) {
  const uint64_t size = collection.size();
  const auto wanted = static_cast<uint64_t>(count < 0 ? -count : count);
  if (size == 0 || (count > 0 && wanted >= size)) return all_items(db, collection);
  // A huge count fails here, before any work.
  RETURN_IF_ERROR(db.reserve(std::min(wanted, uint64_t{1} << 40) * kPerElementBytes));
  Items items;
  const Collection::Visit add = [&](const Element& element) -> Result<bool> {
    RETURN_IF_ERROR(db.reserve(element.name.size() + element.value.size()));
    items.push_back(Item::of(element));
    return true;
  };
  std::set<uint64_t> chosen;
  // Ranks also count the fields that have expired. While most draws succeed, it draws again.
  const uint64_t expired = collection.expired_fields();
  if (expired > 0 && expired + wanted < size / 2) {
    while (items.size() < wanted)
      if (const uint64_t rank = db.random() % (size + expired);
          count < 0 || chosen.insert(rank).second)
        RETURN_IF_ERROR(collection.visit_unless_expired(rank, add));
    return items;
  }
  ASSIGN_OR_RETURN(const Items live, expired > 0 ? all_items(db, collection) : Items());
  for (uint64_t i = 0; i < wanted; ++i) {
    // Floyd's algorithm draws distinct ranks.
    const uint64_t end = count < 0 ? size : size - wanted + i + 1;
    uint64_t rank = db.random() % end;
    if (count > 0 && !chosen.insert(rank).second) rank = *chosen.insert(end - 1).first;
    if (!live.empty())
      RETURN_IF_ERROR(add(live[rank].view()));
    else
      RETURN_IF_ERROR(collection.visit(rank, 1, Direction::kForward, add));
  }
  return items;
}

Result<Items> pop_items(Database& db, Collection& collection, bool is_high, uint64_t count) {
  count = std::min(count, collection.size());
  if (count == 0) return Items();
  const Ranks ranks{is_high ? collection.size() - count : 0, count};
  ASSIGN_OR_RETURN(Items items, items_at(db, collection, ranks,
                                         is_high ? Direction::kBackward : Direction::kForward));
  RETURN_IF_ERROR(collection.erase_at(ranks.first, count));
  RETURN_IF_ERROR(store(db, collection));
  return items;
}

Result<Popped> pop_first(Database& db, Type type, const MultiPop& pop) {
  for (const std::string_view key : pop.keys) {
    ASSIGN_OR_RETURN(Collection collection, open_key(db, key, type));
    ASSIGN_OR_RETURN(Items items, pop_items(db, collection, pop.is_high, pop.count));
    if (!items.empty()) return Popped{key, std::move(items)};
  }
  return Popped();
}

Reply count_reply(uint64_t count) {
  return Reply::integer(static_cast<int64_t>(count));
}

Reply bulk_reply(std::string_view text) {
  return Reply::bulk(std::string(text));
}

Reply score_reply(double score) {
  return {.kind = Reply::Kind::kDouble, .text = score_text(score)};
}

Reply items_reply(Items items, Reply::Kind kind, Type type) {
  const bool has_pairs = kind == Reply::Kind::kMap || kind == Reply::Kind::kPairs;
  Reply reply{.kind = kind};
  reply.items.reserve(items.size() * (has_pairs ? 2 : 1));
  for (Item& item : items) {
    reply.items.push_back(Reply::bulk(std::move(item.name)));
    if (has_pairs)
      reply.items.push_back(type == Type::kHash ? Reply::bulk(std::move(item.value))
                                                : score_reply(item.score));
  }
  return reply;
}

}  // namespace kahuna::gateway::redis::types
