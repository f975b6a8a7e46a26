// Commands on sets. common.cc and algebra.cc have more.
#include "kahuna/gateway/redis/types/access.h"
#include "kahuna/gateway/redis/types/rows.h"

namespace kahuna::gateway::redis::types {
namespace {

Result<Reply> sadd(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection members, open_key(db, args[1], Type::kSet));
  const uint64_t before = members.size();
  for (const std::string_view member : args.subspan(2))
    RETURN_IF_ERROR(within_limits(members.put({.name = member})));
  const uint64_t added = members.size() - before;
  if (added > 0) RETURN_IF_ERROR(store(db, members));
  return count_reply(added);
}

Result<Reply> smembers(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection members, open_key(db, args[1], Type::kSet));
  ASSIGN_OR_RETURN(Items items, all_items(db, members));
  return items_reply(std::move(items), Reply::Kind::kSet);
}

Result<Reply> spop(Args args, Database& db) {
  if (args.size() > 3) return refuse_syntax();
  const bool has_count = args.size() == 3;
  ASSIGN_OR_RETURN(const uint64_t count, has_count ? parse_count(args[2]) : 1);
  ASSIGN_OR_RETURN(Collection members, open_key(db, args[1], Type::kSet));
  ASSIGN_OR_RETURN(Items items, random_items(db, members, static_cast<int64_t>(count)));
  if (items.size() == members.size())
    members.clear();
  else
    for (const Item& item : items) RETURN_IF_ERROR(members.erase(item.name));
  if (!items.empty()) RETURN_IF_ERROR(store(db, members));
  if (has_count) return items_reply(std::move(items), Reply::Kind::kSet);
  return items.empty() ? Reply::nil() : Reply::bulk(std::move(items[0].name));
}

Result<Reply> smove(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection source, open_key(db, args[1], Type::kSet));
  if (source.size() == 0) return count_reply(0);
  ASSIGN_OR_RETURN(Collection destination, open_key(db, args[2], Type::kSet));
  ASSIGN_OR_RETURN(const bool is_member, source.erase(args[3]));
  if (is_member && args[1] != args[2]) {
    ASSIGN_OR_RETURN(const bool is_new, within_limits(destination.put({.name = args[3]})));
    if (is_new) RETURN_IF_ERROR(store(db, destination));
    RETURN_IF_ERROR(store(db, source));
  }
  return count_reply(is_member ? 1 : 0);
}

}  // namespace

std::span<const Row> set_rows() {
  using enum Effect;
  static constexpr Row kRows[] = {
      {"sadd", -3, kWrites, sadd},
      {"smembers", 2, kReads, smembers},
      {"spop", -2, kWrites, spop},
      {"smove", 4, kWrites, smove, kTwoKeys},
  };
  return kRows;
}

}  // namespace kahuna::gateway::redis::types
