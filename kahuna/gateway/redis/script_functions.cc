#include "kahuna/gateway/redis/script_functions.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "kahuna/gateway/redis/commands.h"
#include "kahuna/gateway/redis/text.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis::scripts {
namespace {

Reply no_expiry() {
  return Reply::error("ERR invalid expire time in 'set' command");
}

// As PEXPIRE does: a time that is over removes the key.
void expire(Database& db, std::string_view key, int64_t ttl_ms) {
  if (ttl_ms > 0)
    db.expire(key, ttl_ms);
  else
    db.remove(key);
}

using Locks = std::vector<Database::Seen>;

Result<Locks> lookup_each(Database& db, Args keys) {
  Locks locks;
  for (const std::string_view key : keys) {
    ASSIGN_OR_RETURN(locks.emplace_back(), db.lookup(key));
  }
  return locks;
}

bool is_held(const Database::Seen& lock, std::string_view value) {
  return lock.exists && (lock.value == value || MUTANT(redis_script_ignores_token));
}
bool are_held(const Locks& locks, std::string_view value) {
  return std::ranges::all_of(locks,
                             [&](const Database::Seen& lock) { return is_held(lock, value); });
}
bool is_any_taken(const Locks& locks) {
  return std::ranges::any_of(locks, &Database::Seen::exists);
}

Reply put_each(Args keys, std::string_view value, std::string_view ttl, Database& db) {
  const auto ttl_ms = read_integer(ttl);
  if (!ttl_ms) return not_an_integer();
  if (*ttl_ms <= 0) return no_expiry();
  for (const std::string_view key : keys) db.put(key, value, ttl_ms);
  return Reply::integer(static_cast<int64_t>(keys.size()));
}

Result<Reply> extend_if_expires(Args keys, Args args, bool adds, Database& db) {
  auto ttl_ms = read_integer(args[1]);
  if (!ttl_ms) return not_an_integer();
  ASSIGN_OR_RETURN(const Database::Seen lock, db.lookup(keys[0]));
  if (!is_held(lock, args[0]) || !lock.ttl_ms) return Reply::integer(0);
  if (adds && __builtin_add_overflow(*ttl_ms, *lock.ttl_ms, &*ttl_ms)) return not_an_integer();
  expire(db, keys[0], *ttl_ms);
  return Reply::integer(1);
}

}  // namespace

// --- release ---

Result<Reply> release(Args keys, Args args, Database& db) {
  ASSIGN_OR_RETURN(const Database::Seen lock, db.lookup(keys[0]));
  if (!is_held(lock, args[0])) return Reply::integer(0);
  db.remove(keys[0]);
  return Reply::integer(1);
}

Result<Reply> release_or_report(Args keys, Args args, Database& db) {
  ASSIGN_OR_RETURN(const Database::Seen lock, db.lookup(keys[0]));
  if (!is_held(lock, args[0])) return Reply::integer(lock.exists ? 0 : -1);
  db.remove(keys[0]);
  return Reply::integer(1);
}

Result<Reply> release_each(Args keys, Args args, Database& db) {
  int64_t count = 0;
  for (const std::string_view key : keys) {
    ASSIGN_OR_RETURN(const Reply released, release({&key, 1}, args, db));
    count += released.number;
  }
  return Reply::integer(count);
}

Result<Reply> release_all(Args keys, Args args, Database& db) {
  ASSIGN_OR_RETURN(const Locks locks, lookup_each(db, keys));
  if (!are_held(locks, args[0])) return Reply::nil();
  for (const std::string_view key : keys) db.remove(key);
  return Reply::ok();
}

// --- remaining time ---

Result<Reply> time_left(Args keys, Args args, Database& db) {
  ASSIGN_OR_RETURN(const Database::Seen lock, db.lookup(keys[0]));
  return Reply::integer(is_held(lock, args[0]) ? lock.ttl_ms.value_or(-1) : -3);
}

Result<Reply> least_time_left(Args keys, Args args, Database& db) {
  ASSIGN_OR_RETURN(const Locks locks, lookup_each(db, keys));
  if (!are_held(locks, args[0])) return Reply::nil();
  int64_t least_ms = 0;
  for (const Database::Seen& lock : locks) {
    const int64_t ttl_ms = lock.ttl_ms.value_or(0);
    if (ttl_ms > 0 && (least_ms == 0 || ttl_ms < least_ms)) least_ms = ttl_ms;
  }
  return Reply::integer(least_ms);
}

// --- extend ---

Result<Reply> extend(Args keys, Args args, Database& db) {
  const auto ttl_ms = read_integer(args[1]);
  if (!ttl_ms) return not_an_integer();
  ASSIGN_OR_RETURN(const Database::Seen lock, db.lookup(keys[0]));
  if (!is_held(lock, args[0])) return Reply::integer(0);
  expire(db, keys[0], *ttl_ms);
  return Reply::integer(1);
}

Result<Reply> extend_by(Args keys, Args args, Database& db) {
  return extend_if_expires(keys, args, /*adds=*/true, db);
}
Result<Reply> extend_by_or_to(Args keys, Args args, Database& db) {
  return extend_if_expires(keys, args, /*adds=*/args[2] == "0", db);
}

Result<Reply> extend_or_take(Args keys, Args args, Database& db) {
  const auto ttl_ms = read_integer(args[1]);
  if (!ttl_ms) return not_an_integer();
  ASSIGN_OR_RETURN(const Database::Seen lock, db.lookup(keys[0]));
  if (lock.exists && lock.value != args[0]) return Reply::integer(0);
  if (!lock.exists && *ttl_ms <= 0) return no_expiry();
  if (lock.exists)
    expire(db, keys[0], *ttl_ms);
  else
    db.put(keys[0], args[0], ttl_ms);
  return Reply::integer(1);
}

Result<Reply> extend_many(Args keys, Args args, Database& db) {
  ASSIGN_OR_RETURN(const Locks locks, lookup_each(db, keys));
  if (!are_held(locks, args[0])) return Reply::integer(0);
  return put_each(keys, args[0], args[1], db);
}

Result<Reply> extend_all(Args keys, Args args, Database& db) {
  const auto ttl_ms = read_integer(args[1]);
  if (!ttl_ms) return not_an_integer();
  ASSIGN_OR_RETURN(const Locks locks, lookup_each(db, keys));
  if (!are_held(locks, args[0])) return Reply::nil();
  for (const std::string_view key : keys) expire(db, key, *ttl_ms);
  return Reply::ok();
}

// --- take ---

Result<Reply> take(Args keys, Args args, Database& db) {
  ASSIGN_OR_RETURN(Reply count, take_many(keys, args, db));
  if (count.kind == Reply::Kind::kError) return count;
  return count.number > 0 ? Reply::ok() : Reply::nil();
}

Result<Reply> take_many(Args keys, Args args, Database& db) {
  ASSIGN_OR_RETURN(const Locks locks, lookup_each(db, keys));
  if (is_any_taken(locks)) return Reply::integer(0);
  return put_each(keys, args[0], args[1], db);
}

Result<Reply> take_again(Args keys, Args args, Database& db) {
  const auto token_bytes = read_integer(args[1]);
  if (!token_bytes || *token_bytes < 0) return not_an_integer();
  ASSIGN_OR_RETURN(const Locks locks, lookup_each(db, keys));
  const auto size = static_cast<size_t>(*token_bytes);
  const auto has_token = [&](const Database::Seen& lock) {
    // Without a token, the script compares the whole value with an empty one.
    return size == 0 ? lock.value.empty() : lock.value.substr(0, size) == args[0].substr(0, size);
  };
  if (is_any_taken(locks) && !std::ranges::all_of(locks, has_token)) return Reply::nil();
  Reply count = put_each(keys, args[0], args[2], db);
  if (count.kind == Reply::Kind::kError) return count;
  return Reply::ok();
}

}  // namespace kahuna::gateway::redis::scripts
