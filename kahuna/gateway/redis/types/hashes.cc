// Commands on hashes. common.cc has more.
#include <cmath>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/types/access.h"
#include "kahuna/gateway/redis/types/field_arguments.h"
#include "kahuna/gateway/redis/types/rows.h"

namespace kahuna::gateway::redis::types {
namespace {

// The field keeps the deadline of `before`.
Result<> store_field(Database& db, Collection& hash, std::string_view field, std::string_view value,
                     const std::optional<Element>& before) {
  RETURN_IF_ERROR(within_limits(
      hash.put({.name = field, .value = value, .expires_ms = before ? before->expires_ms : 0})));
  return store(db, hash);
}

// HMSET, too.
Result<Reply> hset(Args args, Database& db) {
  if (args.size() % 2 != 0) return wrong_arity(lower_case(args[0]));
  ASSIGN_OR_RETURN(Collection hash, open_key(db, args[1], Type::kHash));
  const uint64_t before = hash.size();
  for (size_t i = 2; i < args.size(); i += 2)
    RETURN_IF_ERROR(within_limits(hash.put({args[i], args[i + 1]})));
  const uint64_t added = hash.size() - before;
  RETURN_IF_ERROR(store(db, hash));
  return is_keyword(args[0], "hmset") ? Reply::ok() : count_reply(added);
}

Result<Reply> hsetnx(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection hash, open_key(db, args[1], Type::kHash));
  ASSIGN_OR_RETURN(const std::optional<Element> found, hash.find(args[2]));
  if (!found) RETURN_IF_ERROR(store_field(db, hash, args[2], args[3], found));
  return count_reply(found ? 0 : 1);
}

// HKEYS and HVALS, too.
Result<Reply> hgetall(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection hash, open_key(db, args[1], Type::kHash));
  ASSIGN_OR_RETURN(Items items, all_items(db, hash));
  if (is_keyword(args[0], "hgetall"))
    return items_reply(std::move(items), Reply::Kind::kMap, Type::kHash);
  if (is_keyword(args[0], "hvals"))
    for (Item& item : items) item.name = std::move(item.value);
  return items_reply(std::move(items));
}

Result<Reply> hincrby(Args args, Database& db) {
  ASSIGN_OR_RETURN(const int64_t amount, parse_integer(args[3]));
  ASSIGN_OR_RETURN(Collection hash, open_key(db, args[1], Type::kHash));
  ASSIGN_OR_RETURN(const std::optional<Element> found, hash.find(args[2]));
  const std::optional<int64_t> before = found ? read_integer(found->value) : 0;
  if (!before) return refuse("hash value is not an integer");
  int64_t sum = 0;
  if (__builtin_add_overflow(*before, amount, &sum))
    return refuse("increment or decrement would overflow");
  RETURN_IF_ERROR(store_field(db, hash, args[2], std::to_string(sum), found));
  return Reply::integer(sum);
}

Result<Reply> hincrbyfloat(Args args, Database& db) {
  const std::optional<long double> amount = read_float(args[3]);
  if (!amount) return refuse("value is not a valid float");
  if (!std::isfinite(*amount)) return refuse("value is NaN or Infinity");
  ASSIGN_OR_RETURN(Collection hash, open_key(db, args[1], Type::kHash));
  ASSIGN_OR_RETURN(const std::optional<Element> found, hash.find(args[2]));
  const std::optional<long double> before = found ? read_float(found->value) : 0;
  if (!before) return refuse("hash value is not a float");
  if (!std::isfinite(*before + *amount)) return refuse("increment would produce NaN or Infinity");
  const std::string sum = float_text(*before + *amount);
  RETURN_IF_ERROR(store_field(db, hash, args[2], sum, found));
  return Reply::bulk(sum);
}

Result<Reply> hgetdel(Args args, Database& db) {
  ASSIGN_OR_RETURN(Collection hash, open_key(db, args[1], Type::kHash));
  ASSIGN_OR_RETURN(const Args fields, parse_fields(args));
  const uint64_t before = hash.size();
  std::vector<Reply> values;
  for (const std::string_view field : fields) {
    ASSIGN_OR_RETURN(const std::optional<Element> found, hash.find(field));
    values.push_back(found ? bulk_reply(found->value) : Reply::nil());
    RETURN_IF_ERROR(reserve_element(db, values.back().text.size()));
    if (found) RETURN_IF_ERROR(hash.erase(field));
  }
  if (hash.size() != before) RETURN_IF_ERROR(store(db, hash));
  return Reply::list(std::move(values));
}

}  // namespace

std::span<const Row> hash_rows() {
  using enum Effect;
  static constexpr Row kRows[] = {
      {"hset", -4, kWrites, hset},       {"hmset", -4, kWrites, hset},
      {"hsetnx", 4, kWrites, hsetnx},    {"hgetall", 2, kReads, hgetall},
      {"hkeys", 2, kReads, hgetall},     {"hvals", 2, kReads, hgetall},
      {"hincrby", 4, kWrites, hincrby},  {"hincrbyfloat", 4, kWrites, hincrbyfloat},
      {"hgetdel", -5, kWrites, hgetdel},
  };
  return kRows;
}

}  // namespace kahuna::gateway::redis::types
