// Small hashes: each is read and written as a whole (values.h).
#include <unordered_map>
#include <unordered_set>

#include "kahuna/gateway/redis/commands.h"
#include "kahuna/gateway/redis/limits.h"
#include "kahuna/gateway/redis/text.h"
#include "kahuna/gateway/redis/values.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

// Fields are found by an index, as there may be many.
struct Hash {
  Database::Seen seen;  // the fields are views into its value
  Fields fields;
  std::unordered_map<std::string_view, size_t> places;  // in `fields`
  std::optional<Reply> refusal;

  std::optional<std::string_view> find(std::string_view field) const {
    const auto found = places.find(field);
    if (found == places.end()) return std::nullopt;
    return fields[found->second].second;
  }
  // False: it was there, and has a new value now.
  bool set(std::string_view field, std::string_view value) {
    const auto [place, is_new] = places.try_emplace(field, fields.size());
    if (is_new)
      fields.emplace_back(field, value);
    else
      fields[place->second].second = value;
    return is_new;
  }
};

// An absent key is an empty hash.
Result<> lookup_hash(Database& db, std::string_view key, Hash& hash) {
  ASSIGN_OR_RETURN(hash.seen, db.lookup(key));
  if (!hash.seen.exists) return {};
  if (auto fields = read_hash(hash.seen.value))
    hash.fields = *std::move(fields);
  else
    hash.refusal = wrong_type();
  for (size_t i = 0; i < hash.fields.size(); ++i) hash.places.emplace(hash.fields[i].first, i);
  return {};
}

Reply store(Database& db, std::string_view key, const Hash& hash, Reply reply) {
  const std::string value = write_hash(hash.fields);
  if (value.size() > kHashBytesMax)
    return Reply::error("ERR the hash is too large: " + std::to_string(value.size()) +
                        " bytes with its fields, at most " + std::to_string(kHashBytesMax));
  db.replace(key, value);
  return reply;
}

Reply value_or_nil(std::optional<std::string_view> value) {
  return value ? Reply::bulk(std::string(*value)) : Reply::nil();
}

}  // namespace

Result<Reply> hset(Args args, Database& db) {
  if (args.size() % 2 != 0) return wrong_arity(lower_case(args[0]));
  Hash hash;
  RETURN_IF_ERROR(lookup_hash(db, args[1], hash));
  if (hash.refusal) return *hash.refusal;
  int64_t added = 0;
  for (size_t i = 2; i < args.size(); i += 2) added += hash.set(args[i], args[i + 1]) ? 1 : 0;
  const bool is_hmset = is_keyword(args[0], "hmset");
  return store(db, args[1], hash, is_hmset ? Reply::ok() : Reply::integer(added));
}

Result<Reply> hsetnx(Args args, Database& db) {
  Hash hash;
  RETURN_IF_ERROR(lookup_hash(db, args[1], hash));
  if (hash.refusal) return *hash.refusal;
  if (hash.find(args[2])) return Reply::integer(0);
  hash.set(args[2], args[3]);
  return store(db, args[1], hash, Reply::integer(1));
}

Result<Reply> hget(Args args, Database& db) {
  Hash hash;
  RETURN_IF_ERROR(lookup_hash(db, args[1], hash));
  return hash.refusal ? *hash.refusal : value_or_nil(hash.find(args[2]));
}

Result<Reply> hmget(Args args, Database& db) {
  Hash hash;
  RETURN_IF_ERROR(lookup_hash(db, args[1], hash));
  if (hash.refusal) return *hash.refusal;
  std::vector<Reply> values;
  for (const std::string_view field : args.subspan(2)) {
    values.push_back(value_or_nil(hash.find(field)));
    RETURN_IF_ERROR(db.reserve(values.back().text.size()));
  }
  return Reply::list(std::move(values));
}

Result<Reply> hgetall(Args args, Database& db) {
  Hash hash;
  RETURN_IF_ERROR(lookup_hash(db, args[1], hash));
  if (hash.refusal) return *hash.refusal;
  const bool shows_fields = !is_keyword(args[0], "hvals"),
             shows_values = !is_keyword(args[0], "hkeys");
  Reply reply{.kind = shows_fields && shows_values ? Reply::Kind::kMap : Reply::Kind::kList};
  for (const auto& [field, value] : hash.fields) {
    if (shows_fields) reply.items.push_back(Reply::bulk(std::string(field)));
    if (shows_values) reply.items.push_back(Reply::bulk(std::string(value)));
  }
  return reply;
}

Result<Reply> hdel(Args args, Database& db) {
  Hash hash;
  RETURN_IF_ERROR(lookup_hash(db, args[1], hash));
  if (hash.refusal) return *hash.refusal;
  const size_t before = hash.fields.size();
  const std::unordered_set<std::string_view> names(args.begin() + 2, args.end());
  std::erase_if(hash.fields, [&](const auto& field) { return names.contains(field.first); });
  const size_t removed = before - hash.fields.size();
  Reply reply = Reply::integer(static_cast<int64_t>(removed));
  if (removed == 0) return reply;
  if (!hash.fields.empty() || MUTANT(redis_keeps_empty_hash))
    return store(db, args[1], hash, reply);
  db.remove(args[1]);
  return reply;
}

Result<Reply> hexists(Args args, Database& db) {
  Hash hash;
  RETURN_IF_ERROR(lookup_hash(db, args[1], hash));
  return hash.refusal ? *hash.refusal : Reply::integer(hash.find(args[2]) ? 1 : 0);
}

Result<Reply> hlen(Args args, Database& db) {
  Hash hash;
  RETURN_IF_ERROR(lookup_hash(db, args[1], hash));
  return hash.refusal ? *hash.refusal : Reply::integer(static_cast<int64_t>(hash.fields.size()));
}

Result<Reply> hincrby(Args args, Database& db) {
  const std::optional<int64_t> amount = read_integer(args[3]);
  if (!amount) return not_an_integer();
  Hash hash;
  RETURN_IF_ERROR(lookup_hash(db, args[1], hash));
  if (hash.refusal) return *hash.refusal;
  const auto found = hash.find(args[2]);
  const std::optional<int64_t> before = found ? read_integer(*found) : 0;
  if (!before) return Reply::error("ERR hash value is not an integer");
  int64_t sum = 0;
  if (__builtin_add_overflow(*before, *amount, &sum))
    return Reply::error("ERR increment or decrement would overflow");
  const std::string text = std::to_string(sum);
  hash.set(args[2], text);
  return store(db, args[1], hash, Reply::integer(sum));
}

}  // namespace kahuna::gateway::redis
