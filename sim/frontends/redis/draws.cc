#include "sim/frontends/redis/draws.h"

#include <fmt/core.h>

#include <array>
#include <charconv>

#include "sim/faults/spec.h"
#include "sim/frontends/redis/scripts.h"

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
    "GET", "NOSUCH $S a", "SET $S", "SET $S $V NX XX", "SET $S $V EX|PX 0|-1",
    "SET $S $V EX 10 KEEPTTL", "INCRBY $N x", "PING", "ECHO $V"};
// $C is a large collection, $m an element, $i an index and $s a score. A run of elements is $r, with
// values $h, with scores $z, and as names of fields $f.
constexpr std::string_view kLargeHashPatterns[] = {
    "HSET $C $h", "HSET $C $h", "HSET $C $h", "HDEL $C $f", "HDEL $C $f", "HSET|HSETNX $C $n $m",
    "HGET|HEXISTS $C $n", "HINCRBY $C $F $I", "HGETALL|HKEYS|HLEN $C"};
constexpr std::string_view kListPatterns[] = {
    "LPUSH|RPUSH $C $r", "LPUSH|RPUSH $C $r", "LPUSH|RPUSH $C $r", "LPUSH|RPUSH $C $m",
    "LPOP|RPOP $C _|1|3|30", "LSET $C $i $m", "LINSERT $C BEFORE|AFTER $m $m", "LREM $C -2|0|1 $m",
    "LTRIM $C $i $i", "LRANGE $C $i $i", "LINDEX $C $i", "LLEN $C"};
constexpr std::string_view kSetPatterns[] = {
    "SADD $C $r", "SADD $C $r", "SADD $C $r", "SREM $C $r", "SREM $C $r", "SADD|SREM|SISMEMBER $C $m",
    "SCARD|SMEMBERS $C"};
constexpr std::string_view kSortedSetPatterns[] = {
    "ZADD $C $z", "ZADD $C $z", "ZADD $C _|NX|XX $z", "ZINCRBY $C $I $m", "ZREM $C $r",
    "ZPOPMIN|ZPOPMAX $C _|3|30", "ZREMRANGEBYRANK $C $i $i", "ZREMRANGEBYSCORE $C $s $s",
    "ZRANGE $C $i $i _|WITHSCORES", "ZRANGEBYSCORE $C $s $s _|WITHSCORES", "ZCOUNT $C $s $s",
    "ZSCORE|ZRANK $C $m", "ZCARD $C"};
constexpr std::string_view kWholeKeyPatterns[] = {
    "RENAME|RENAMENX $C $C", "RENAME $7 $6", "COPY $6 $7 _|REPLACE", "COPY $C $C REPLACE",
    "RENAME|RENAMENX|COPY $S $S", "DEL|UNLINK $C", "PEXPIRE $C 1|30|300", "SET $C $V PX 200"};
// A cluster with older members gets none of the following patterns. $b is a key of bits, $o an offset,
// $d the spare database and $D that of the session.
constexpr std::string_view kBitPatterns[] = {
    "SETRANGE $b $s $V", "SETBIT $b $o $B", "SETBIT $b $o 1", "GETBIT $b $o", "BITCOUNT $b",
    "BITOP AND|OR|XOR $b $8 $9", "BITFIELD $b INCRBY u8 $o $I", "SET $b $V $X", "PSETEX $b $P $V",
    "APPEND $b $V", "GET|STRLEN|TYPE $b"};
constexpr std::string_view kTransferPatterns[] = {
    "MOVE $C|$S $d", "COPY $C $C DB $d _|REPLACE", "EVAL $e 1 $C $d MOVE $C $D",
    "EVAL $u 2 $C $C 0|$P", "EVAL $u 2 $S $S 0|$P", "MSETEX 2 $S $V $S $V _|NX|XX $X",
    "PEXPIRE $C $P"};
// By Kind, from kHash on.
constexpr std::string_view kFurtherPatterns[][6] = {
    {"HGETDEL $C FIELDS 2 $n $n", "HGETDEL $H FIELDS 2 $F $F", "HMGET $C $f", "HVALS $C",
     "HSET $7 $h", "RENAME $6 $7"},
    {"LMOVE $C $C LEFT|RIGHT LEFT|RIGHT", "LMOVE $7 $6 LEFT|RIGHT LEFT|RIGHT", "LPUSHX|RPUSHX $C $m",
     "LPOS $C $m RANK 1|2|-1", "SORT $C ALPHA ASC|DESC LIMIT 0|2 3|50",
     "SORT $C ALPHA ASC|DESC LIMIT 0|2 3|50 STORE $6|$7"},
    {"SUNION|SINTER|SDIFF $C $7", "SUNIONSTORE|SINTERSTORE|SDIFFSTORE $6|$7 $C $7",
     "SUNIONSTORE|SDIFFSTORE $C $7 $6", "SINTERCARD 2 $C $7 LIMIT 2|500", "SMOVE $C $7 $m",
     "SMOVE $7 $C $m"},
    {"ZUNIONSTORE|ZINTERSTORE $6|$7 2 $C $7 WEIGHTS 1 1|2 AGGREGATE SUM|MIN|MAX",
     "ZUNIONSTORE|ZDIFFSTORE $C 2 $7 $6", "ZADD $C GT|LT $z", "ZREVRANGE $C $i $i _|WITHSCORES",
     "ZRANGEBYSCORE $C 3 $s LIMIT 0|2 1|9", "ZREVRANGEBYSCORE $C $s 3 LIMIT 0|2 1|9"}};
// clang-format on

// By Kind, from kHash on: the command that adds elements, and the pattern of their run.
constexpr std::pair<const char*, const char*> kAdditions[] = {
    {"HSET", "$h"}, {"RPUSH", "$r"}, {"SADD", "$r"}, {"ZADD", "$z"}};

class Drawer {
 public:
  Drawer(RandomStream& random, const DrawOptions& options)
      : random_(random),
        session_(options.session),
        kind_(options.kind),
        database_(options.database),
        wall_ms_(options.wall_ms),
        has_older_members_(options.has_older_members) {}

  void add(std::string_view pattern) { commands.push_back(fill(pattern)); }

  // A pipeline dwells on one kind of command, so that its commands meet on their keys.
  void add_commands(uint64_t least, uint64_t most, bool is_queued = false) {
    for (uint64_t left = random_.between(least, most), first = left; left > 0; --left) {
      if (left < first && commands.back()[0] != "EVALSHA" && random_.chance(1, 8))
        commands.push_back(Command(commands.back()));
      else
        add_command(random_.chance(1, 2) ? favourite_ : random_.below(kShares), is_queued);
    }
  }

  void add_transaction() {
    const bool watches = random_.chance(1, 2);
    if (watches) {
      // The node refuses a reserved key.
      add(random_.chance(1, 4) ? "WATCH $K __kahuna:reserved" : "WATCH $K _|$K _|$K");
      add_commands(0, 2);
      if (random_.chance(1, 8)) add("UNWATCH");
    }
    add("MULTI");
    add_commands(1, 4, /*is_queued=*/true);
    if (!has_older_members_ && random_.chance(1, 16)) add("KEYS $*");
    add("EXEC|EXEC|EXEC|EXEC|DISCARD");
    add_commands(0, 2);
  }

  // Reads all that the model knows of one key.
  void add_inspection() {
    const std::string key = fill("$K")[0];
    for (const char* name : {"PTTL", "MGET"}) commands.push_back({name, key});
    if (key == private_key(session_, kHashKey)) commands.push_back({"HGETALL", key});
    if (key >= private_key(session_, kFirstLargeKey)) commands.push_back(read_of_all(kind_, key));
  }

  void add_collection_command() { commands.push_back(collection_command()); }

  std::vector<Command> commands;

 private:
  static constexpr uint64_t kShares = 184, kOlderShares = 160, kCounterKey = 2, kHashKey = 3,
                            kFirstLockKey = 4;

  template <class Items>
  auto one_of(const Items& items) {
    return items[random_.below(std::size(items))];
  }

  void add_command(uint64_t share, bool is_queued) {
    if (has_older_members_) share %= is_queued ? 86 : kOlderShares;
    if (share < 25) return add(one_of(kStringPatterns));
    if (share < 37) return add(one_of(kNumberPatterns));
    if (share < 52) return add(one_of(kHashPatterns));
    if (share < 66) return add(one_of(kKeyPatterns));
    if (share < 79) return add(one_of(kReadPatterns));
    if (share < 83) return add(one_of(kLockPatterns));
    if (share < 86) return add(one_of(kOddPatterns));
    if (share < 100) return add_lock_script(is_queued);
    if (share < 144) return add_collection_command();
    if (share < 152) return add(one_of(kWholeKeyPatterns));
    if (share < kOlderShares) return add_collection_script();
    if (share < 168) {
      add(one_of(kBitPatterns));
      return add(random_.chance(1, 2) ? "MGET $8 $9" : "PTTL $b");
    }
    add(share < 177 ? one_of(kTransferPatterns) : one_of(kFurtherPatterns[size_t(kind_) - 1]));
    add("PTTL $6|$7");
  }

  Command collection_command() {
    if (!has_older_members_ && random_.chance(1, 5))
      return fill(one_of(kFurtherPatterns[size_t(kind_) - 1]));
    if (kind_ == Kind::kHash) return fill(one_of(kLargeHashPatterns));
    if (kind_ == Kind::kList) return fill(one_of(kListPatterns));
    return fill(kind_ == Kind::kSet ? one_of(kSetPatterns) : one_of(kSortedSetPatterns));
  }

  void add_collection_script() {
    const bool fails = has_older_members_ || random_.chance(1, 4);
    const Command first = collection_command();
    Command command{"EVAL", fails ? kFailingScript : kTwoCommandsScript};
    const auto append = [&](const Command& words) {
      command.insert(command.end(), words.begin(), words.end());
    };
    append(fill(random_.chance(1, 4) ? "0" : "1 $C|$C|$K"));
    if (!fails) command.push_back(std::to_string(first.size()));
    append(first);
    if (!fails) append(random_.chance(1, 2) ? collection_command() : fill("APPEND $S|$S|$C $V"));
    commands.push_back(std::move(command));
  }

  void add_lock_script(bool is_queued) {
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
      } else if (word == "$r" || word == "$h" || word == "$z" || word == "$f") {
        add_run(word[1], command);
      } else if (word != "_") {
        command.push_back(word[0] == '$' ? draw(word[1]) : word);
      }
    }
    return command;
  }

  // Short runs take a collection across the size of one value, and long ones to dozens of pages.
  void add_run(char kind, Command& command) {
    const bool is_long = random_.chance(1, 3);
    const uint64_t first = random_.below(is_long ? 120 : 6);
    const uint64_t end = first + (is_long ? random_.between(16, 48) : random_.between(1, 4));
    for (uint64_t number = first; number < end; ++number) {
      if (kind == 'z') command.push_back(draw('s'));
      if (kind == 'h' || kind == 'f') command.push_back(fmt::format("f{}", number));
      if (kind != 'f') command.push_back(element(kind == 'h' ? random_.below(100) : number));
    }
  }
  static std::string element(uint64_t number) {
    const std::string name = fmt::format("m{}", number);
    return number % 8 == 3 ? name : long_word(name, 100 + number * 137 % 301);
  }
  uint64_t element_number() { return random_.below(random_.chance(1, 2) ? 8 : 150); }

  // $X: an option that sets an expiry. $A: a command that sets one at a time of day.
  std::string_view expiry_pattern(const std::string& word) {
    const bool in_seconds = random_.chance(1, 2);
    if (word == "$A" && !wall_ms_) return "EXPIRE $K $E";
    if (word == "$A") return in_seconds ? "EXPIREAT $K $W _|GT|LT" : "PEXPIREAT $K $M";
    if (wall_ms_ && random_.chance(1, 3)) return in_seconds ? "EXAT $W" : "PXAT $M";
    return in_seconds ? "EX $E" : "PX $P";
  }

  // Now and then a command meets a key of another type. Locks never hold collections.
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
      case 'C':
        if (random_.chance(1, 32)) return key_for(kHashKey);
        return private_key(session_, kFirstLargeKey + (random_.chance(1, 5) ? 1 : 0));
      case 'b': return private_key(session_, kPrivateKeys + (random_.chance(1, 4) ? 1 : 0));
      case 'o': return std::to_string(random_.below(70));
      case 'd': return std::to_string(kSpareDatabase);
      case 'D': return std::to_string(database_);
      case 'e': return kSpareDatabaseScript;
      case 'u': return kRestoreScript;
      case 'm': return element(element_number());
      case 'n': return fmt::format("f{}", element_number());
      case 'i': return one_of(std::array{"0", "0", "1", "2", "9", "40", "-1", "-1", "-2", "-20"});
      case 's': return std::to_string(random_.below(40));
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
  const Kind kind_;
  const int database_;
  const std::optional<int64_t> wall_ms_;
  const bool has_older_members_;
  const uint64_t favourite_ = random_.below(kShares);
};

}  // namespace

// The keys of every second session share a bucket, and so a partition.
std::string private_key(size_t session, uint64_t number) {
  return fmt::format("{}{}{}{}", kPrivatePrefix, session, session % 2 == 0 ? '-' : '/', number);
}

std::optional<size_t> session_of(std::string_view key) {
  key.remove_prefix(key.rfind(':') + 1);
  if (!key.starts_with(kPrivatePrefix)) return std::nullopt;
  size_t session = 0;
  std::from_chars(key.begin() + kPrivatePrefix.size(), key.end(), session);
  return session;
}

Command read_of_all(Kind kind, std::string key) {
  if (kind == Kind::kList) return {"LRANGE", std::move(key), "0", "-1"};
  if (kind == Kind::kSortedSet) return {"ZRANGE", std::move(key), "0", "-1", "WITHSCORES"};
  return {kind == Kind::kSet ? "SMEMBERS" : "HGETALL", std::move(key)};
}

std::vector<Command> draw_pipeline(RandomStream& random, const DrawOptions& options) {
  Drawer drawer(random, options);
  const uint64_t share = random.below(100);
  if (share < 3) {
    drawer.add("SCAN 0 MATCH $* COUNT 1|2|10");
  } else if (share < 5) {
    drawer.add("SCAN 0 MATCH $* COUNT 2|10 TYPE string|string|hash|list|set|zset");
  } else if (share < 8) {
    drawer.add_commands(0, 1);
    drawer.add(random.chance(1, 8) ? "DBSIZE" : "KEYS $*");
  } else if (share < 35) {
    drawer.add_transaction();
  } else if (share >= 95) {
    // A node adds up the increments of one key that follow each other.
    for (int i = 0; i < 6; ++i) drawer.add(random.chance(1, 2) ? "INCR $N" : "INCRBY $N $I");
  } else {
    // A command that is alone takes another path through the node than one of a pipeline.
    drawer.add_commands(1, share < 55 ? 1 : 8);
    drawer.add_inspection();
  }
  return std::move(drawer.commands);
}

std::vector<Command> draw_filling(RandomStream& random, const DrawOptions& options) {
  Drawer drawer(random, options);
  const auto [name, run] = kAdditions[size_t(options.kind) - 1];
  for (const char* key : {"$6", "$7"}) drawer.add(fmt::format("{0} {1} {2} {2}", name, key, run));
  if (random.chance(1, 2)) drawer.add("EXPIRE $6|$7 5000");
  return std::move(drawer.commands);
}

Command batch_of_pages(const DrawOptions& options, uint64_t batch) {
  constexpr size_t kElementBytes = 520;                              // a page holds one
  const uint64_t count = options.kind == Kind::kSortedSet ? 8 : 16;  // a sorted set has two trees
  Command command{kAdditions[size_t(options.kind) - 1].first,
                  private_key(options.session, kFirstLargeKey)};
  for (uint64_t number = batch * count; number < (batch + 1) * count; ++number) {
    if (options.kind == Kind::kHash) command.push_back(fmt::format("f{}", number));
    if (options.kind == Kind::kSortedSet) command.push_back(std::to_string(number % 40));
    command.push_back(long_word(fmt::format("p{}", number), kElementBytes));
  }
  return command;
}

std::vector<Command> draw_removal(RandomStream& random, const DrawOptions& options) {
  Drawer drawer(random, options);
  if (options.kind == Kind::kList) drawer.add("LTRIM $6 1|200 -2|-90");
  for (int i = 0; i < 2; ++i) drawer.add_collection_command();
  drawer.commands.push_back(
      read_of_all(options.kind, private_key(options.session, kFirstLargeKey)));
  drawer.add(std::array{"DEL $6 _|$0", "PEXPIRE $6 1", "SET $6 a PX 50"}[random.below(3)]);
  return std::move(drawer.commands);
}

std::vector<Command> draw_transaction(RandomStream& random, const DrawOptions& options) {
  Drawer drawer(random, options);
  for (const char* pattern : {"MULTI", "SET $S $V"}) drawer.add(pattern);
  drawer.add_commands(0, 2, /*is_queued=*/true);
  drawer.add("EXEC");
  drawer.add_commands(0, 3);
  return std::move(drawer.commands);
}

}  // namespace kahuna::sim::redis
