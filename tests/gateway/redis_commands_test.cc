// Cases that the recorded commands (vectors/redis.jsonl) do not reach: newer options of Redis, and limits that are ours.
#include <gtest/gtest.h>

#include "kahuna/collections/collection.h"
#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/commands/events.h"
#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "tests/client/memory_host.h"
#include "tests/gateway/memory_work.h"

namespace kahuna::gateway::redis {
namespace {

class RedisCommands : public ::testing::Test {
 protected:
  // A reply as one word or two.
  std::string run(const std::vector<std::string_view>& args) {
    const Command* command = commands_.find(args[0]);
    if (!command || !command->takes(args.size())) return "not a command";
    const Result<Reply> reply = command->run(args, work_);
    if (!reply) return "failed";
    switch (reply->kind) {
      case Reply::Kind::kInteger: return std::to_string(reply->number);
      case Reply::Kind::kNil: return "nil";
      default: return reply->text;
    }
  }

  testing::MemoryHost host_;
  Commands commands_{host_};
  MemoryDatabase work_;
};

TEST_F(RedisCommands, SetComparesTheValue) {
  EXPECT_EQ(run({"SET", "k", "1", "IFEQ", ""}), "nil");
  EXPECT_EQ(run({"SET", "k", "1", "IFNE", "x"}), "OK");
  EXPECT_EQ(run({"SET", "k", "2", "IFEQ", "x"}), "nil");
  EXPECT_EQ(run({"SET", "k", "2", "IFEQ", "1", "PX", "1000"}), "OK");
  EXPECT_EQ(run({"PTTL", "k"}), "1000");
  EXPECT_EQ(run({"SET", "k", "3", "IFNE", "2"}), "nil");
  EXPECT_EQ(run({"SET", "k", "3", "IFNE", "1", "GET"}), "2");
  EXPECT_EQ(run({"GET", "k"}), "3");
  EXPECT_EQ(run({"SET", "k", "3", "IFNE", "1", "IFEQ", "1"}), "ERR syntax error");
  EXPECT_EQ(run({"SET", "k", "4", "IFEQ", "3", "NX"}), "nil");
  EXPECT_EQ(run({"SET", "k", "4", "IFDNE", run({"DIGEST", "k"})}), "nil");
  EXPECT_EQ(run({"SET", "k", "4", "IFDEQ", run({"DIGEST", "k"})}), "OK");
  EXPECT_EQ(run({"SET", "k", "3", "IFEQ"}), "ERR syntax error");
}

TEST_F(RedisCommands, DelexComparesTheValue) {
  run({"SET", "k", "1"});
  EXPECT_EQ(run({"DELEX", "k", "IFEQ", "2"}), "0");
  EXPECT_EQ(run({"DELEX", "k", "IFNE", "1"}), "0");
  EXPECT_TRUE(run({"DELEX", "k", "IFXX", "1"}).starts_with("ERR Invalid condition"));
  EXPECT_EQ(run({"DELEX", "k", "IFEQ", "1"}), "1");
  EXPECT_EQ(run({"DELEX", "k", "IFEQ", "1"}), "0");
  run({"HSET", "h", "f", "1"});
  EXPECT_TRUE(run({"DELEX", "h", "IFEQ", "1"}).starts_with("ERR Key should be of string type"));
  EXPECT_EQ(run({"DELEX", "h"}), "1");
}

TEST_F(RedisCommands, LcsCarriesAcrossWords) {
  const std::string a(70, 'a'), b(130, 'b'), c(65, 'c');
  run({"MSET", "x", a + b + c, "y", b + a + c + a});
  EXPECT_EQ(run({"LCS", "x", "y"}), b + c);
  EXPECT_EQ(run({"LCS", "y", "x"}), b + c);
}

TEST_F(RedisCommands, KeysLiveForAHundredYears) {
  for (const char* unit : {"EX", "EXAT"}) {
    EXPECT_EQ(run({"SET", "k", "1", unit, "99999999999"}), "OK");
    EXPECT_EQ(run({"TTL", "k"}), "3153600000");
  }
  EXPECT_EQ(run({"SET", "k", "1", "PX", "9223372036854775807"}),
            "ERR invalid expire time in 'set' command");
  EXPECT_EQ(run({"EXPIRE", "k", "-9223372036854775808"}),
            "ERR invalid expire time in 'expire' command");
  EXPECT_EQ(run({"PEXPIRE", "k", "-9223372036854775808"}), "1");
  EXPECT_EQ(run({"EXISTS", "k"}), "0");
}

TEST_F(RedisCommands, DistinguishesStringsFromHashes) {
  const std::string begin = std::string(collections::kHashBegin) + "x";
  EXPECT_TRUE(run({"SET", "k", begin}).starts_with("ERR a value may not begin"));
  EXPECT_TRUE(run({"MSET", "a", "1", "k", begin}).starts_with("ERR a value may not begin"));
  EXPECT_EQ(run({"EXISTS", "a", "k"}), "0");
  run({"SET", "k", begin.substr(0, 5)});
  EXPECT_TRUE(run({"APPEND", "k", begin.substr(5)}).starts_with("ERR a value may not begin"));
}

TEST_F(RedisCommands, RenameTakesPagesAndExpiryAlong) {
  const std::string large(700, 'x');
  run({"RPUSH", "l", large, large, large, "last"});
  run({"PEXPIRE", "l", "5000"});
  EXPECT_EQ(run({"RENAME", "l", "m"}), "OK");
  std::erase_if(work_.pages, [](const auto& page) { return page.first.first == "l"; });
  EXPECT_EQ(run({"LINDEX", "m", "1"}), large);
  EXPECT_EQ(run({"PTTL", "m"}), "5000");
  EXPECT_EQ(run({"RENAME", "l", "m"}), "ERR no such key");
}

TEST_F(RedisCommands, APagedStringIsAString) {
  const std::string large(partition::kValueBytesMax, '\0');
  run({"SET", "k", large, "PX", "5000"});
  EXPECT_EQ(run({"APPEND", "k", "a"}), "1048577");
  EXPECT_TRUE(collections::is_paged_string(work_.keys["k"].value));
  EXPECT_EQ(run({"RENAME", "k", "l"}), "OK");
  EXPECT_EQ(run({"TYPE", "l"}), "string");
  EXPECT_EQ(run({"PTTL", "l"}), "5000");
  EXPECT_EQ(run({"BITPOS", "l", "1"}), "8388609");
  EXPECT_EQ(run({"BITOP", "NOT", "m", "l"}), "1048577");
  EXPECT_EQ(run({"BITCOUNT", "m", "3", "-1", "BIT"}), "8388610");
  EXPECT_TRUE(run({"SETBIT", "l", "134217728", "1"}).starts_with("ERR string exceeds"));
  EXPECT_TRUE(run({"LPUSH", "l", "a"}).starts_with("WRONGTYPE"));
  EXPECT_TRUE(run({"SET", "l", "short", "IFEQ", large + "a", "GET"}) == large + "a");
  EXPECT_EQ(run({"GET", "l"}), "short");
}

TEST_F(RedisCommands, AHashKeepsItsExpiry) {
  run({"HSET", "h", "a", "1"});
  run({"PEXPIRE", "h", "5000"});
  run({"HSET", "h", "b", "1"});
  EXPECT_EQ(run({"PTTL", "h"}), "5000");
}

TEST_F(RedisCommands, FindsKeysAmongTheArguments) {
  const auto keys = [&](const std::vector<std::string_view>& args) {
    std::string all;
    each_key(*commands_.find(args[0]), args,
             [&](std::string_view key) { all += (all.empty() ? "" : ",") + std::string(key); });
    return all;
  };
  EXPECT_EQ(keys({"get", "a"}), "a");
  EXPECT_EQ(keys({"mget", "a", "b"}), "a,b");
  EXPECT_EQ(keys({"mset", "a", "1", "b", "2"}), "a,b");
  EXPECT_EQ(keys({"scan", "0"}), "");
  const Command counted{.name = "x", .arity = -3, .keys = {.first = 3, .is_counted = true}};
  const auto counted_keys = [&](const std::vector<std::string_view>& args) {
    size_t count = 0;
    each_key(counted, args, [&](std::string_view) { ++count; });
    return count;
  };
  EXPECT_EQ(counted_keys({"x", "script", "2", "a", "b", "c"}), 2u);
  EXPECT_EQ(counted_keys({"x", "script", "4", "a", "b", "c"}), 0u);
  EXPECT_EQ(counted_keys({"x", "script", "-1"}), 0u);
}

TEST_F(RedisCommands, EachCommandThatWritesAValueHasAnEvent) {
  constexpr std::string_view kWithoutValue =
      " del unlink delex getdel getex pexpire expireat pexpireat ";
  // Like the commands of streams, these call Database::notify().
  constexpr std::string_view kOfFields =
      " hexpire hpexpire hexpireat hpexpireat hpersist hgetex hsetex ";
  const std::vector<std::string_view> args(8, "1");
  for (const Command& command : commands_.all()) {
    if (!command.writes || !command.run || command.name.starts_with('x') ||
        kOfFields.contains(" " + std::string(command.name) + " ") ||
        kWithoutValue.contains(" " + std::string(command.name) + " "))
      continue;
    EXPECT_NE(events_of(command, args, "1", KeyChange::kValue), "") << command.name;
  }
}

}  // namespace
}  // namespace kahuna::gateway::redis
