#include "sim/frontends/redis/draws.h"

#include <fmt/core.h>

#include <array>
#include <charconv>

#include "sim/faults/spec.h"
#include "sim/frontends/redis/model/scripts.h"
#include "sim/frontends/redis/patterns.h"

namespace kahuna::sim::redis {
namespace {

constexpr std::string_view kPrivatePrefix = "redis-own";

// By Kind, from kHash to kSortedSet: the command that adds elements, and the pattern of their run.
constexpr std::pair<const char*, const char*> kAdditions[] = {
    {"HSET", "$h"}, {"RPUSH", "$r"}, {"SADD", "$r"}, {"ZADD", "$z"}};

class Drawer {
 public:
  Drawer(RandomStream& random, const DrawOptions& options)
      : random_(random),
        session_(options.session),
        kind_(options.kind),
        database_(options.database),
        id_ms_(1 + options.pipelines / 8),
        wall_ms_(options.wall_ms) {}

  void add(std::string_view pattern) {
    for (const std::string& each : split_list(pattern, ';')) commands.push_back(fill(each));
  }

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
      if (random_.chance(1, 6))
        for (const char* again : {"WATCH $0", "SET $0 $V", "WATCH $0"}) add(again);
      if (random_.chance(1, 8)) add("UNWATCH");
    }
    add("MULTI");
    add_commands(1, 4, /*is_queued=*/true);
    if (random_.chance(1, 16)) add("KEYS $*");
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

  void add_collection_command() {
    if (kind_ == Kind::kStream)
      return add_timed(random_.chance(1, 5) ? one_of(kRareStreamPatterns)
                                            : one_of(kStreamPatterns));
    if (random_.chance(1, 6)) return add_rare_commands();
    commands.push_back(collection_command());
  }

  // Gives the key a group, entries and pending entries.
  void add_stream(std::string_view key, uint64_t entries) {
    add(fmt::format("XGROUP CREATE {} g 0 MKSTREAM", key));
    for (; entries > 0; --entries) add(fmt::format("XADD {} $a f $m", key));
    add_timed(fmt::format("XREADGROUP GROUP g $c _|COUNT,2 STREAMS {} >", key));
  }

  // Commands of groups mean little alone, so this pipeline has several.
  void add_stream_commands() {
    if (random_.chance(1, 2)) add_stream("$6", random_.between(1, 3));
    for (uint64_t left = random_.between(2, 6); left > 0; --left) add_collection_command();
    if (random_.chance(1, 12)) add(kTrimmingAddPattern);
    commands.push_back(read_of_all(kind_, private_key(session_, kFirstLargeKey)));
  }

  std::vector<Command> commands;

 private:
  static constexpr uint64_t kShares = 208, kCounterKey = 2, kHashKey = 3, kFirstLockKey = 4;

  template <class Items>
  std::ranges::range_value_t<Items> one_of(const Items& items) {
    return items[random_.below(std::size(items))];
  }

  void add_command(uint64_t share, bool is_queued) {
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
    if (share < 160) return add_collection_script();
    if (share < 174) {
      if (share < 168 || random_.chance(1, 2)) add(one_of(kBitPatterns));
      if (share >= 168) add(one_of(kSubstringPatterns));
      return add(random_.chance(1, 2) ? "MGET $8 $9" : "PTTL $b");
    }
    if (share < 184) return add(one_of(kRareKeyPatterns));
    if (share < 192) return add_rare_commands();
    add(share < 201 || kind_ == Kind::kStream ? one_of(kTransferPatterns)
                                              : one_of(kFurtherPatterns[size_t(kind_) - 1]));
    add("PTTL $6|$7");
  }

  // A kind has up to 30 rare commands, which single draws would seldom reach.
  void add_rare_commands() {
    for (uint64_t left = random_.between(2, 6); left > 0; --left)
      add(one_of(kRarePatterns[size_t(kind_) - 1]));
  }

  // Most commands that use the clock run in kTimedScript.
  void add_timed(std::string_view pattern) {
    const bool uses_clock =
        pattern.contains("$g") || pattern.contains("$c") || pattern.contains('*');
    add(fmt::format("{}{}", uses_clock && random_.chance(2, 3) ? "EVAL $w 1 $6 " : "", pattern));
  }

  Command collection_command() {
    if (kind_ != Kind::kStream && random_.chance(1, 5))
      return fill(one_of(kFurtherPatterns[size_t(kind_) - 1]));
    return fill(one_of(kCollectionPatterns[size_t(kind_) - 1]));
  }

  void add_collection_script() {
    const bool fails = random_.chance(1, 4);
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
      commands.insert(commands.end(), random_.between(1, 3), {"SCRIPT", "LOAD", script.text});
      command = {"EVALSHA", sha_of(script.text)};
    }
    for (std::string& word : fill(script.arguments)) command.push_back(std::move(word));
    commands.push_back(std::move(command));
  }

  Command fill(std::string_view pattern) {
    Command command;
    add_words(pattern, command);
    return command;
  }
  void add_words(std::string_view pattern, Command& command) {
    for (const std::string& choices : command_of(pattern))
      for (const std::string& word : split_list(one_of(split_list(choices, '|')), ','))
        add_word(word, command);
  }
  void add_word(const std::string& word, Command& command) {
    if (word == "_") return;
    if (word.size() != 2 || word[0] != '$') return command.push_back(word);
    switch (word[1]) {
      case 'X':
      case 'A': return add_words(expiry_pattern(word), command);
      case 'Y': return add_words(wall_ms_ ? "0|$P|$M,ABSTTL" : "0|$P", command);
      case 'Z':
        command = {"EVAL", kTwoCommandsScript};
        return add_words("1 $7 6 ZUNIONSTORE $7 1 $6 WEIGHTS 0", command);
      case 'r':
      case 'h':
      case 'z':
      case 'f': return add_run(word[1], command);
      default: return command.push_back(draw(word[1]));
    }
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
    if (word == "$A")
      return in_seconds ? "EXPIREAT $K $W _|_|NX|XX|GT|LT" : "PEXPIREAT $K $M _|_|NX|XX|GT|LT";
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

  std::string key_prefix() const {
    std::string prefix = private_key(session_, 0);
    prefix.pop_back();
    return prefix;
  }
  std::string entry_id() {
    const uint64_t ms = id_ms_ - (id_ms_ > 1 && random_.chance(1, 3) ? 1 : 0);
    return entry_id_text({ms, random_.below(random_.chance(2, 3) ? 3 : 10)});
  }
  std::string maybe_excluded(const std::string& bound) {
    return random_.chance(1, 2) ? "(" + bound : bound;
  }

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
      case '*': return key_prefix() + one_of(std::array{"*", "*", "?", "[0-2]", "[^13]", "3"});
      case 'p': return key_prefix() + "*";
      case 'q': return key_prefix() + "*->f";
      case 'w': return kTimedScript;
      case 'R': return kReadingScript;
      case 'G': return digest_of(draw('V'));
      case 't': return one_of(std::array{"u2", "i3", "u8", "i8", "i13", "u63", "i64"});
      case 'x': return maybe_excluded(random_.chance(1, 3) ? fill("-inf|+inf")[0] : draw('s'));
      case 'l': return one_of(std::array{"-", "+", "[m3", "(m3", "[m11", "(m5"});
      case 'g': return random_.chance(1, 8) ? "h" : "g";
      case 'c': return one_of(std::array{"a", "a", "b", "c"});
      case 'a': return fmt::format("{}-*", id_ms_);
      case 'j': return entry_id();
      case 'J': return maybe_excluded(random_.chance(1, 4) ? std::to_string(id_ms_) : entry_id());
      case 'k': return entry_id_text({id_ms_, random_.between(5, 20)});
      case 'y': return one_of(std::array{"1", "40", "500", "1000000", "3000000"});
      default: return private_key(session_, uint64_t(kind - '0'));
    }
  }

  RandomStream& random_;
  const size_t session_;
  const Kind kind_;
  const int database_;
  const uint64_t id_ms_;  // of new entries of streams
  const std::optional<int64_t> wall_ms_;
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
  if (kind == Kind::kStream) return {"XINFO", "STREAM", std::move(key), "FULL", "COUNT", "0"};
  if (kind == Kind::kList) return {"LRANGE", std::move(key), "0", "-1"};
  if (kind == Kind::kSortedSet) return {"ZRANGE", std::move(key), "0", "-1", "WITHSCORES"};
  return {kind == Kind::kSet ? "SMEMBERS" : "HGETALL", std::move(key)};
}

std::vector<Command> draw_pipeline(RandomStream& random, const DrawOptions& options) {
  Drawer drawer(random, options);
  const uint64_t share = random.below(100);
  if (options.kind == Kind::kStream && random.chance(1, 2)) {
    drawer.add_stream_commands();
  } else if (share < 3) {
    drawer.add("SCAN 0 MATCH $* COUNT 1|2|10");
  } else if (share < 5) {
    drawer.add("SCAN 0 MATCH $* COUNT 2|10 TYPE string|string|hash|list|set|zset|stream");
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
  if (options.kind == Kind::kStream) {
    drawer.add_stream("$6", random.between(3, 24));
    drawer.add_stream("$7", 2);
  } else {
    const auto [name, run] = kAdditions[size_t(options.kind) - 1];
    for (const char* key : {"$6", "$7"}) drawer.add(fmt::format("{0} {1} {2} {2}", name, key, run));
  }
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
