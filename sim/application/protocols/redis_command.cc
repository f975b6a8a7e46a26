#include "sim/application/protocols/redis_command.h"

#include <algorithm>
#include <cctype>

#include "sim/faults/spec.h"

namespace kahuna::sim {
namespace {

std::string redis_keyword(std::string_view word) {
  constexpr size_t kKeywordBytesMax = 32;
  std::string upper(word.substr(0, kKeywordBytesMax));
  for (char& c : upper) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return upper;
}

}  // namespace

RedisCommand::RedisCommand(std::span<const std::string_view> words)
    : name(redis_keyword(words[0])), args(words.begin() + 1, words.end()) {}

size_t RedisCommand::find(std::string_view options, size_t first) const {
  for (size_t i = first; i < args.size(); ++i)
    if (is_among(redis_keyword(args[i]), options)) return i;
  return args.size();
}

bool RedisCommand::is_handshake() const {
  return is("HELLO AUTH SELECT CLIENT INFO COMMAND QUIT") ||
         (is("ECHO") && arg(0) == "kahuna-handshake");
}

bool RedisCommand::is_read() const {
  return is(
      "GET MGET EXISTS TTL PTTL EXPIRETIME PEXPIRETIME TYPE STRLEN GETRANGE GETBIT BITCOUNT BITPOS "
      "KEYS SCAN DBSIZE DUMP PFCOUNT HGET HMGET HGETALL HEXISTS HLEN HKEYS HVALS HSTRLEN HSCAN "
      "LLEN LINDEX LRANGE LPOS SCARD SISMEMBER SMISMEMBER SMEMBERS SRANDMEMBER SSCAN SINTER SUNION "
      "SDIFF ZCARD ZCOUNT ZSCORE ZMSCORE ZRANK ZREVRANK ZRANGE ZREVRANGE ZRANGEBYSCORE "
      "ZREVRANGEBYSCORE ZRANGEBYLEX ZSCAN XLEN XRANGE XREVRANGE XREAD XPENDING XINFO PING ECHO "
      "TIME WATCH UNWATCH PUBSUB EVAL_RO EVALSHA_RO");
}

bool RedisCommand::is_blocking() const {
  return is("BLPOP BRPOP BLMOVE BRPOPLPUSH BLMPOP BZPOPMIN BZPOPMAX BZMPOP") ||
         (is("XREAD XREADGROUP") && find("BLOCK", 0) < find("STREAMS", 0));
}

std::span<const std::string> RedisCommand::script_keys() const {
  if (args.size() < 2) return {};
  const uint64_t count = parse_number(args[1]).value_or(0);
  return std::span(args).subspan(2, std::min<uint64_t>(count, args.size() - 2));
}

size_t RedisCommand::first_secret() const {
  size_t first = args.size();
  if (is("AUTH")) first = 0;
  if (is("HELLO ACL")) first = 1;
  if (is("MIGRATE")) first = find("AUTH AUTH2", 0) + 1;
  if (is("CONFIG SENTINEL")) first = find("REQUIREPASS MASTERAUTH AUTH-PASS SENTINEL-PASS", 0) + 1;
  return std::min(first, args.size());
}

}  // namespace kahuna::sim
