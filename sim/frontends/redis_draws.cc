#include "sim/frontends/redis_draws.h"

#include <fmt/core.h>

#include <array>
#include <charconv>

#include "sim/faults/spec.h"
#include "sim/frontends/redis_scripts.h"

namespace kahuna::sim::redis {
namespace {

constexpr std::string_view kPrivatePrefix = "redis-own";

// In these patterns Drawer::fill() replaces each word that begins with "$". A word with "|" is one of
// its parts, and "_" is no word.
// clang-format off
constexpr std::string_view kStringPatterns[] = {
    "SET $S $V", "SET $S $V _|NX|XX _|GET _|KEEPTTL", "SET $S $V _|NX|XX _|GET $X",
    "SET $S $V IFEQ|IFNE $V _|_|GET _|KEEPTTL", "SET $S $V $X", "SETNX|GETSET|APPEND $S $V",
    "APPEND $S $V", "SETEX $S $E $V", "PSETEX $S $P $V", "GETDEL $S", "GETEX $S _|PERSIST",
    "GETEX $S $X", "DELEX $S", "DELEX $S IFEQ|IFNE $V", "MSET|MSETNX $S $V $S $V",
    "MSET $0 $V $1 $V $2 $I", "GET|STRLEN $S"};
constexpr std::string_view kNumberPatterns[] = {
    "INCR|DECR $N", "INCRBY|DECRBY $N $I", "INCRBYFLOAT $N 1.5|-2.25|3", "SET $N $I _|KEEPTTL",
    "SET $N 9223372036854775806|-9223372036854775807|07|1", "GET|DEL $N"};
constexpr std::string_view kHashPatterns[] = {
    "HSET|HSETNX $H $F $V", "HSET|HMSET $H $F $V $F $I", "HINCRBY $H $F $I", "HDEL $H $F _|$F",
    "HDEL $H $F $F", "HGET|HEXISTS $H $F", "HMGET $H $F $F", "HGETALL|HKEYS|HVALS|HLEN $H"};
constexpr std::string_view kKeyPatterns[] = {
    "DEL|UNLINK $K _|_|$K", "EXPIRE $K $E _|_|NX|XX|GT|LT", "PEXPIRE $K $P _|_|NX|XX|GT|LT",
    "EXPIRE|PEXPIRE $K 0|-1|7000000", "$A", "PERSIST $K", "TTL|PTTL $K"};
constexpr std::string_view kReadPatterns[] = {
    "GET $K", "TTL|PTTL $K", "PTTL $K", "TYPE $K", "EXISTS $K _|$K _|$K", "MGET $K $K _|$K",
    "HGETALL $H"};
constexpr std::string_view kLockPatterns[] = {"SET $L $T NX PX $P", "MSET $4 t1 $5 t1|t1|t2"};
constexpr std::string_view kOddPatterns[] = {
    "GET", "LPUSH $S a", "SET $S", "SET $S $V NX XX", "SET $S $V EX|PX 0|-1",
    "SET $S $V EX 10 KEEPTTL", "INCRBY $N x", "PING", "ECHO $V"};
// clang-format on

class Drawer {
 public:
  Drawer(RandomStream& random, size_t session, std::optional<int64_t> wall_ms)
      : random_(random), session_(session), wall_ms_(wall_ms) {}

  void add(std::string_view pattern) { commands.push_back(fill(pattern)); }

  // A pipeline dwells on one kind of command, so that its commands meet on their keys.
  void add_commands(uint64_t least, uint64_t most, bool is_queued = false) {
    for (uint64_t left = random_.between(least, most), first = left; left > 0; --left) {
      if (left < first && commands.back()[0] != "EVALSHA" && random_.chance(1, 8))
        commands.push_back(Command(commands.back()));
      else
        add_command(random_.chance(1, 2) ? favourite_ : random_.below(kPercent), is_queued);
    }
  }

  void add_transaction() {
    const bool watches = random_.chance(1, 2);
    if (watches) {
      add("WATCH $K _|$K _|$K");
      add_commands(0, 2);
      if (random_.chance(1, 8)) add("UNWATCH");
    }
    add("MULTI");
    add_commands(1, 4, /*is_queued=*/true);
    add("EXEC|EXEC|EXEC|EXEC|DISCARD");
    add_commands(0, 2);
  }

  // Reads all that the model knows of one key.
  void add_inspection() {
    const std::string key = fill("$K")[0];
    for (const char* name : {"PTTL", "MGET"}) commands.push_back({name, key});
    if (key == private_key(session_, kHashKey)) commands.push_back({"HGETALL", key});
  }

  std::vector<Command> commands;

 private:
  static constexpr uint64_t kPercent = 100, kCounterKey = 2, kHashKey = 3, kFirstLockKey = 4;

  template <class Items>
  auto one_of(const Items& items) {
    return items[random_.below(std::size(items))];
  }

  void add_command(uint64_t percent, bool is_queued) {
    if (percent < 25) return add(one_of(kStringPatterns));
    if (percent < 37) return add(one_of(kNumberPatterns));
    if (percent < 52) return add(one_of(kHashPatterns));
    if (percent < 66) return add(one_of(kKeyPatterns));
    if (percent < 79) return add(one_of(kReadPatterns));
    if (percent < 83) return add(one_of(kLockPatterns));
    if (percent < 86) return add(one_of(kOddPatterns));
    const Script& script = scripts()[random_.below(scripts().size())];
    Command command{"EVAL", script.text};
    if (!is_queued && random_.chance(1, 4)) {
      commands.push_back({"SCRIPT", "LOAD", script.text});
      command = {"EVALSHA", sha_of(script.text)};
    }
    for (std::string& word : fill(script.arguments)) command.push_back(std::move(word));
    commands.push_back(std::move(command));
  }

  Command fill(std::string_view pattern) {
    Command command;
    for (const std::string& choices : command_of(pattern)) {
      const std::string word = one_of(split_list(choices, '|'));
      if (word == "$X" || word == "$A") {
        for (std::string& each : fill(expiry_pattern(word))) command.push_back(std::move(each));
      } else if (word != "_") {
        command.push_back(word[0] == '$' ? draw(word[1]) : word);
      }
    }
    return command;
  }

  // $X: an option that sets an expiry. $A: a command that sets one at a time of day.
  std::string_view expiry_pattern(const std::string& word) {
    const bool in_seconds = random_.chance(1, 2);
    if (word == "$A" && !wall_ms_) return "EXPIRE $K $E";
    if (word == "$A") return in_seconds ? "EXPIREAT $K $W _|GT|LT" : "PEXPIREAT $K $M";
    if (wall_ms_ && random_.chance(1, 3)) return in_seconds ? "EXAT $W" : "PXAT $M";
    return in_seconds ? "EX $E" : "PX $P";
  }

  // Now and then a command meets a key of another type. Locks never hold hashes.
  std::string key_for(uint64_t usual) {
    return private_key(session_, random_.chance(1, 8) ? random_.below(kFirstLockKey) : usual);
  }
  // Long times to live lie far apart, so that the model can tell them from each other.
  int64_t long_ms() { return int64_t(random_.between(1, 9)) * 1'000'000; }
  int64_t moment_ms() { return *wall_ms_ + (random_.chance(1, 6) ? -long_ms() : long_ms()); }

  std::string draw(char kind) {
    switch (kind) {
      case 'S': return key_for(random_.below(2));
      case 'N': return key_for(kCounterKey);
      case 'H': return key_for(kHashKey);
      case 'L': return private_key(session_, kFirstLockKey + random_.below(2));
      case 'K': return private_key(session_, random_.below(kPrivateKeys));
      case 'V':
        if (random_.chance(1, 3)) return fmt::format("v{}", random_.below(1'000'000));
        return one_of(std::array{"a", "a", "b", "b", "5", ""});
      case 'I': return std::to_string(int64_t(random_.below(20)) - 5);
      case 'F': return one_of(std::array{"f", "g", "h"});
      case 'T': return one_of(std::array{"t1", "t1", "t1", "t2", "t1x"});
      case 'B': return std::to_string(random_.below(2));
      case 'E': return std::to_string(random_.chance(1, 6) ? 1 : long_ms() / 1000);
      case 'P':
        return std::to_string(random_.chance(1, 4) ? int64_t(random_.between(1, 400)) : long_ms());
      case 'W': return std::to_string(moment_ms() / 1000);
      case 'M': return std::to_string(moment_ms());
      case '*': {
        std::string pattern = private_key(session_, 0);
        pattern.pop_back();
        return pattern + one_of(std::array{"*", "*", "?", "[0-2]", "[^13]", "3"});
      }
      default: return private_key(session_, uint64_t(kind - '0'));
    }
  }

  RandomStream& random_;
  const size_t session_;
  const std::optional<int64_t> wall_ms_;
  const uint64_t favourite_ = random_.below(kPercent);
};

}  // namespace

// The keys of every second session share a bucket, and so a partition.
std::string private_key(size_t session, uint64_t number) {
  return fmt::format("{}{}{}{}", kPrivatePrefix, session, session % 2 == 0 ? '-' : '/', number);
}

std::optional<size_t> session_of(std::string_view key) {
  if (!key.starts_with(kPrivatePrefix)) return std::nullopt;
  size_t session = 0;
  std::from_chars(key.begin() + kPrivatePrefix.size(), key.end(), session);
  return session;
}

std::vector<Command> draw_pipeline(RandomStream& random, size_t session,
                                   std::optional<int64_t> wall_ms) {
  Drawer drawer(random, session, wall_ms);
  const uint64_t percent = random.below(100);
  if (percent < 3) {
    drawer.add("SCAN 0 MATCH $* COUNT 1|2|10");
  } else if (percent < 5) {
    drawer.add("SCAN 0 MATCH $* COUNT 2|10 TYPE string|hash");
  } else if (percent < 8) {
    drawer.add_commands(0, 1);
    drawer.add(random.chance(1, 8) ? "DBSIZE" : "KEYS $*");
  } else if (percent < 35) {
    drawer.add_transaction();
  } else {
    // A command that is alone takes another path through the node than one of a pipeline.
    drawer.add_commands(1, percent < 55 ? 1 : 8);
    drawer.add_inspection();
  }
  return std::move(drawer.commands);
}

std::vector<Command> draw_transaction(RandomStream& random, size_t session) {
  Drawer drawer(random, session, std::nullopt);
  for (const char* pattern : {"MULTI", "SET $S $V"}) drawer.add(pattern);
  drawer.add_commands(0, 2, /*is_queued=*/true);
  drawer.add("EXEC");
  drawer.add_commands(0, 3);
  return std::move(drawer.commands);
}

}  // namespace kahuna::sim::redis
