#include "kahuna/gateway/redis/commands/expiry.h"

#include <algorithm>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr partition::CommandKind kExtend = partition::kind_of(partition::RequestKind::Extend);
constexpr int64_t kMillisPerSecond = 1000;
constexpr int64_t kLongestMs = int64_t{100} * 365 * 24 * 60 * 60 * kMillisPerSecond;

TimeUnit unit_of_expire(std::string_view name) {
  if (is_keyword(name, "expire")) return TimeUnit::kSeconds;
  if (is_keyword(name, "pexpire")) return TimeUnit::kMillis;
  return is_keyword(name, "expireat") ? TimeUnit::kSecondOfEpoch : TimeUnit::kMillisOfEpoch;
}

struct ExpireOptions {
  bool if_none = false, if_some = false, if_greater = false, if_less = false;

  bool allow(std::optional<int64_t> present_ms, int64_t ttl_ms) const {
    if ((if_none && present_ms) || (if_some && !present_ms)) return false;
    // A key that does not expire lives longest.
    if (if_greater && (!present_ms || ttl_ms <= *present_ms)) return false;
    return !if_less || !present_ms || ttl_ms < *present_ms;
  }
};

std::optional<Reply> read_options(Args args, ExpireOptions& options) {
  for (const std::string_view arg : args.subspan(3)) {
    if (is_keyword(arg, "nx"))
      options.if_none = true;
    else if (is_keyword(arg, "xx"))
      options.if_some = true;
    else if (is_keyword(arg, "gt"))
      options.if_greater = true;
    else if (is_keyword(arg, "lt"))
      options.if_less = true;
    else
      return Reply::error("ERR Unsupported option " + printable(arg));
  }
  if (options.if_none && (options.if_some || options.if_greater || options.if_less))
    return Reply::error("ERR NX and XX, GT or LT options at the same time are not compatible");
  if (options.if_greater && options.if_less)
    return Reply::error("ERR GT and LT options at the same time are not compatible");
  return std::nullopt;
}

bool encode_expire(Args args, partition::Command& command) {
  const TimeUnit unit = unit_of_expire(args[0]);
  if (args.size() != 3 || unit == TimeUnit::kSecondOfEpoch || unit == TimeUnit::kMillisOfEpoch)
    return false;
  const ExpiryRead read = read_expiry(args[2], unit, "", /*takes_past=*/true);
  if (read.refusal || read.expiry.ms <= 0) return false;
  command.kind = kExtend;
  command.key = args[1];
  command.body = make_body([&](auto& builder) {
    return keys::CreateExtend(builder, static_cast<uint64_t>(read.expiry.ms));
  });
  return true;
}

std::optional<Reply> decode_expire(Args, node::Response& response) {
  return Reply::integer(response.answer == node::Answer::kDone ? 1 : 0);
}

}  // namespace

const FastPath kFastExpire{encode_expire, decode_expire};

std::optional<TimeUnit> unit_of(std::string_view arg) {
  if (is_keyword(arg, "ex")) return TimeUnit::kSeconds;
  if (is_keyword(arg, "px")) return TimeUnit::kMillis;
  if (is_keyword(arg, "exat")) return TimeUnit::kSecondOfEpoch;
  if (is_keyword(arg, "pxat")) return TimeUnit::kMillisOfEpoch;
  return std::nullopt;
}

ExpiryRead read_expiry(std::string_view number, TimeUnit unit, std::string_view command,
                       bool takes_past) {
  const std::optional<int64_t> count = read_integer(number);
  if (!count) return {.expiry = {}, .refusal = not_an_integer()};
  const bool is_in_seconds = unit == TimeUnit::kSeconds || unit == TimeUnit::kSecondOfEpoch;
  const bool is_moment = unit == TimeUnit::kSecondOfEpoch || unit == TimeUnit::kMillisOfEpoch;
  int64_t ms = 0;
  // Redis refuses a time to live that overflows when it adds the date, which is 56 years or more.
  constexpr int64_t kDateMs = kLongestMs / 100 * 56;
  if (__builtin_mul_overflow(*count, is_in_seconds ? kMillisPerSecond : 1, &ms) ||
      (!is_moment && ms > INT64_MAX - kDateMs) || (ms <= 0 && !takes_past))
    return {.expiry = {},
            .refusal =
                Reply::error("ERR invalid expire time in '" + std::string(command) + "' command")};
  return {.expiry = {.ms = std::clamp(ms, int64_t{0}, is_moment ? INT64_MAX : kLongestMs),
                     .is_moment = is_moment},
          .refusal = {}};
}

int64_t Expiry::left(int64_t now_ms) const {
  return is_moment ? std::min(ms - now_ms, kLongestMs) : ms;
}

void set_expiry(Database& db, std::string_view key, int64_t ttl_ms) {
  if (ttl_ms <= 0 && !db.holds_keys()) return db.remove(key);
  db.expire(key, ttl_ms);
}

Result<Reply> expire(Args args, Database& db, Now now) {
  ExpireOptions options;
  if (auto refusal = read_options(args, options)) return *std::move(refusal);
  const ExpiryRead read = read_expiry(args[2], unit_of_expire(args[0]), lower_case(args[0]),
                                      /*takes_past=*/true);
  if (read.refusal) return *read.refusal;
  ASSIGN_OR_RETURN(const Database::Seen seen, db.peek(args[1]));
  const int64_t ttl_ms = read.expiry.left(now);
  if (!seen.exists || !options.allow(seen.ttl_ms, ttl_ms)) return Reply::integer(0);
  set_expiry(db, args[1], ttl_ms);
  return Reply::integer(1);
}

Result<Reply> ttl(Args args, Database& db) {
  ASSIGN_OR_RETURN(const Database::Seen seen, db.peek(args[1]));
  if (!seen.exists) return Reply::integer(-2);
  if (!seen.ttl_ms) return Reply::integer(-1);
  if (is_keyword(args[0], "pttl")) return Reply::integer(*seen.ttl_ms);
  return Reply::integer((*seen.ttl_ms + kMillisPerSecond / 2) / kMillisPerSecond);
}

Result<Reply> expiretime(Args args, Database& db, Now now) {
  ASSIGN_OR_RETURN(const Database::Seen seen, db.peek(args[1]));
  if (!seen.ttl_ms) return Reply::integer(seen.exists ? -1 : -2);
  const int64_t ms = now + *seen.ttl_ms;
  if (is_keyword(args[0], "pexpiretime")) return Reply::integer(ms);
  return Reply::integer((ms + kMillisPerSecond / 2) / kMillisPerSecond);
}

Result<Reply> persist(Args args, Database& db) {
  ASSIGN_OR_RETURN(const Database::Seen seen, db.peek(args[1]));
  if (!seen.ttl_ms) return Reply::integer(0);
  db.expire(args[1], std::nullopt);
  return Reply::integer(1);
}

}  // namespace kahuna::gateway::redis
