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
void expire(Work& work, std::string_view key, int64_t ttl_ms) {
  if (ttl_ms > 0)
    work.expire(key, ttl_ms);
  else
    work.remove(key);
}

using Locks = std::vector<Work::Seen>;

Result<Locks> look_at_each(Work& work, Words keys) {
  Locks locks;
  for (const std::string_view key : keys) {
    ASSIGN_OR_RETURN(locks.emplace_back(), work.look(key));
  }
  return locks;
}

bool is_held(const Work::Seen& lock, std::string_view value) {
  return lock.exists && (lock.value == value || MUTANT(redis_script_ignores_token));
}
bool are_held(const Locks& locks, std::string_view value) {
  return std::ranges::all_of(locks, [&](const Work::Seen& lock) { return is_held(lock, value); });
}
bool is_any_taken(const Locks& locks) {
  return std::ranges::any_of(locks, &Work::Seen::exists);
}

Reply put_each(Words keys, std::string_view value, std::string_view ttl, Work& work) {
  const auto ttl_ms = read_integer(ttl);
  if (!ttl_ms) return not_an_integer();
  if (*ttl_ms <= 0) return no_expiry();
  for (const std::string_view key : keys) work.put(key, value, ttl_ms);
  return Reply::integer(static_cast<int64_t>(keys.size()));
}

Result<Reply> extend_if_expires(Words keys, Words args, bool adds, Work& work) {
  auto ttl_ms = read_integer(args[1]);
  if (!ttl_ms) return not_an_integer();
  ASSIGN_OR_RETURN(const Work::Seen lock, work.look(keys[0]));
  if (!is_held(lock, args[0]) || !lock.ttl_ms) return Reply::integer(0);
  if (adds && __builtin_add_overflow(*ttl_ms, *lock.ttl_ms, &*ttl_ms)) return not_an_integer();
  expire(work, keys[0], *ttl_ms);
  return Reply::integer(1);
}

}  // namespace

// --- release ---

Result<Reply> release(Words keys, Words args, Work& work) {
  ASSIGN_OR_RETURN(const Work::Seen lock, work.look(keys[0]));
  if (!is_held(lock, args[0])) return Reply::integer(0);
  work.remove(keys[0]);
  return Reply::integer(1);
}

Result<Reply> release_or_tell(Words keys, Words args, Work& work) {
  ASSIGN_OR_RETURN(const Work::Seen lock, work.look(keys[0]));
  if (!is_held(lock, args[0])) return Reply::integer(lock.exists ? 0 : -1);
  work.remove(keys[0]);
  return Reply::integer(1);
}

Result<Reply> release_each(Words keys, Words args, Work& work) {
  int64_t count = 0;
  for (const std::string_view key : keys) {
    ASSIGN_OR_RETURN(const Reply released, release({&key, 1}, args, work));
    count += released.number;
  }
  return Reply::integer(count);
}

Result<Reply> release_all(Words keys, Words args, Work& work) {
  ASSIGN_OR_RETURN(const Locks locks, look_at_each(work, keys));
  if (!are_held(locks, args[0])) return Reply::nil();
  for (const std::string_view key : keys) work.remove(key);
  return Reply::ok();
}

// --- remaining time ---

Result<Reply> time_left(Words keys, Words args, Work& work) {
  ASSIGN_OR_RETURN(const Work::Seen lock, work.look(keys[0]));
  return Reply::integer(is_held(lock, args[0]) ? lock.ttl_ms.value_or(-1) : -3);
}

Result<Reply> least_time_left(Words keys, Words args, Work& work) {
  ASSIGN_OR_RETURN(const Locks locks, look_at_each(work, keys));
  if (!are_held(locks, args[0])) return Reply::nil();
  int64_t least_ms = 0;
  for (const Work::Seen& lock : locks) {
    const int64_t ttl_ms = lock.ttl_ms.value_or(0);
    if (ttl_ms > 0 && (least_ms == 0 || ttl_ms < least_ms)) least_ms = ttl_ms;
  }
  return Reply::integer(least_ms);
}

// --- extend ---

Result<Reply> extend(Words keys, Words args, Work& work) {
  const auto ttl_ms = read_integer(args[1]);
  if (!ttl_ms) return not_an_integer();
  ASSIGN_OR_RETURN(const Work::Seen lock, work.look(keys[0]));
  if (!is_held(lock, args[0])) return Reply::integer(0);
  expire(work, keys[0], *ttl_ms);
  return Reply::integer(1);
}

Result<Reply> extend_by(Words keys, Words args, Work& work) {
  return extend_if_expires(keys, args, /*adds=*/true, work);
}
Result<Reply> extend_by_or_to(Words keys, Words args, Work& work) {
  return extend_if_expires(keys, args, /*adds=*/args[2] == "0", work);
}

Result<Reply> extend_or_take(Words keys, Words args, Work& work) {
  const auto ttl_ms = read_integer(args[1]);
  if (!ttl_ms) return not_an_integer();
  ASSIGN_OR_RETURN(const Work::Seen lock, work.look(keys[0]));
  if (lock.exists && lock.value != args[0]) return Reply::integer(0);
  if (!lock.exists && *ttl_ms <= 0) return no_expiry();
  if (lock.exists)
    expire(work, keys[0], *ttl_ms);
  else
    work.put(keys[0], args[0], ttl_ms);
  return Reply::integer(1);
}

Result<Reply> extend_many(Words keys, Words args, Work& work) {
  ASSIGN_OR_RETURN(const Locks locks, look_at_each(work, keys));
  if (!are_held(locks, args[0])) return Reply::integer(0);
  return put_each(keys, args[0], args[1], work);
}

Result<Reply> extend_all(Words keys, Words args, Work& work) {
  const auto ttl_ms = read_integer(args[1]);
  if (!ttl_ms) return not_an_integer();
  ASSIGN_OR_RETURN(const Locks locks, look_at_each(work, keys));
  if (!are_held(locks, args[0])) return Reply::nil();
  for (const std::string_view key : keys) expire(work, key, *ttl_ms);
  return Reply::ok();
}

// --- take ---

Result<Reply> take(Words keys, Words args, Work& work) {
  ASSIGN_OR_RETURN(Reply count, take_many(keys, args, work));
  if (count.kind == Reply::Kind::kError) return count;
  return count.number > 0 ? Reply::ok() : Reply::nil();
}

Result<Reply> take_many(Words keys, Words args, Work& work) {
  ASSIGN_OR_RETURN(const Locks locks, look_at_each(work, keys));
  if (is_any_taken(locks)) return Reply::integer(0);
  return put_each(keys, args[0], args[1], work);
}

Result<Reply> take_again(Words keys, Words args, Work& work) {
  const auto token_bytes = read_integer(args[1]);
  if (!token_bytes || *token_bytes < 0) return not_an_integer();
  ASSIGN_OR_RETURN(const Locks locks, look_at_each(work, keys));
  const auto size = static_cast<size_t>(*token_bytes);
  const auto has_token = [&](const Work::Seen& lock) {
    // Without a token, the script compares the whole value with an empty one.
    return size == 0 ? lock.value.empty() : lock.value.substr(0, size) == args[0].substr(0, size);
  };
  if (is_any_taken(locks) && !std::ranges::all_of(locks, has_token)) return Reply::nil();
  Reply count = put_each(keys, args[0], args[2], work);
  if (count.kind == Reply::Kind::kError) return count;
  return Reply::ok();
}

}  // namespace kahuna::gateway::redis::scripts
