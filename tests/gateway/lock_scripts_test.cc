#include "kahuna/gateway/redis/lock_scripts.h"

#include <gtest/gtest.h>

#include <boost/json.hpp>
#include <fstream>

#include "tests/gateway/memory_work.h"

namespace kahuna::gateway::redis {
namespace {

constexpr std::string_view kRelease =
    "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 "
    "end";

// As RESP2 has it, but a text alone.
std::string wire(const Reply& reply) {
  switch (reply.kind) {
    case Reply::Kind::kSimple: return "+" + reply.text;
    case Reply::Kind::kError: return "-" + reply.text;
    case Reply::Kind::kInteger: return ":" + std::to_string(reply.number);
    case Reply::Kind::kBulk: return reply.text;
    case Reply::Kind::kNil: return "$-1";
    default: break;
  }
  std::string all;
  for (const Reply& item : reply.items) all += (all.empty() ? "" : " ") + wire(item);
  return all;
}

class LockScriptsTest : public testing::Test {
 protected:
  std::string run(std::vector<std::string_view> args) {
    const Result<Reply> reply = scripts_.run(args, work_);
    return reply ? wire(*reply) : "error " + reply.error().text;
  }
  LockScripts scripts_;
  MemoryDatabase work_;
};

std::vector<boost::json::object> recorded_scripts() {
  std::vector<boost::json::object> all;
  std::ifstream file(KAHUNA_SOURCE_DIR "/tests/gateway/vectors/redis_scripts.jsonl");
  for (std::string line; std::getline(file, line);)
    all.push_back(boost::json::parse(line).as_object());
  return all;
}

MemoryDatabase::Seen lock_of(const boost::json::value& json) {
  const auto& fields = json.as_array();
  MemoryDatabase::Seen seen{.exists = true, .value = std::string(fields[0].as_string())};
  if (!fields[1].is_null()) seen.ttl_ms = fields[1].as_int64();
  return seen;
}

std::string describe(const MemoryDatabase& db) {
  std::string all;
  for (const auto& [key, seen] : db.keys)
    all += key + "=" + seen.value + " for " + std::to_string(seen.ttl_ms.value_or(-1)) + "\n";
  return all;
}

TEST_F(LockScriptsTest, TextsOfLibrariesDoWhatRedisDoes) {
  const auto recorded = recorded_scripts();
  ASSERT_EQ(recorded.size(), 28U);
  for (const auto& script : recorded) {
    const std::string_view text = script.at("text").as_string();
    const std::string_view hash = script.at("sha1").as_string();
    run({"SCRIPT", "FLUSH"});
    EXPECT_EQ(run({"SCRIPT", "LOAD", text}), hash);
    for (const auto& json : script.at("runs").as_array()) {
      const auto& each = json.as_object();
      work_ = {};
      for (const auto& [key, lock] : each.at("before").as_object())
        work_.keys[std::string(key)] = lock_of(lock);
      MemoryDatabase after;
      for (const auto& [key, lock] : each.at("after").as_object())
        after.keys[std::string(key)] = lock_of(lock);

      const std::string count = std::to_string(each.at("keys").as_array().size());
      std::vector<std::string_view> args = {"EVALSHA", hash, count};
      for (const auto& key : each.at("keys").as_array()) args.emplace_back(key.as_string());
      for (const auto& arg : script.at("args").as_array()) args.emplace_back(arg.as_string());
      EXPECT_EQ(run(args), each.at("reply").as_string()) << text << boost::json::serialize(json);
      EXPECT_EQ(describe(work_), describe(after)) << text << boost::json::serialize(json);
    }
  }
}

TEST_F(LockScriptsTest, KnowsATextHoweverItIsWritten) {
  for (const std::string_view text : {"if redis.call(\"GET\", KEYS[1])==ARGV[1] then\n\treturn "
                                      "redis.call(\"Del\", KEYS[1]);\nelse return 0; end",
                                      "-- mine\nif redis.call('get',KEYS[1]) == ARGV[1] then --[[ "
                                      "only\n then ]] return redis.call('del',KEYS[1]) "
                                      "else return 0 end --"}) {
    work_.put("a", "mine", 5);
    EXPECT_EQ(run({"eval", text, "1", "a", "other"}), ":0") << text;
    EXPECT_EQ(run({"eval", text, "1", "a", "mine"}), ":1") << text;
    EXPECT_TRUE(work_.keys.empty());
  }
}

TEST_F(LockScriptsTest, RefusesTextsThatDoSomethingElse) {
  for (std::string text : {
           "return redis.call('get', KEYS[1])",
           "",
           "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else "
           "return 1 end",
           "if redis.call('get',KEYS[1]) == ARGV[2] then return redis.call('del',KEYS[1]) else "
           "return 0 end",
           "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else "
           "return0 end",
           "if redis.call('g\\101t',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else "
           "return 0 end",
           "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else "
           "return 0 end --[[",
           "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else "
           "return 0 end '",
           "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else "
           "return 0 end [[",
       }) {
    EXPECT_TRUE(
        run({"EVAL", text, "1", "a", "mine"}).starts_with("-ERR scripts are not supported here"))
        << text;
    EXPECT_TRUE(run({"SCRIPT", "LOAD", text}).starts_with("-ERR scripts are not supported here"))
        << text;
  }
  const std::string long_text = std::string(kRelease) + std::string(20'000, ' ');
  EXPECT_TRUE(run({"EVAL", long_text, "1", "a", "mine"}).starts_with("-ERR scripts"));
  EXPECT_EQ(work_.looks, 0);
}

TEST_F(LockScriptsTest, ReportsAnInvalidCall) {
  EXPECT_EQ(run({"EVAL", kRelease}), "-ERR wrong number of arguments for 'eval' command");
  EXPECT_EQ(run({"EVALSHA"}), "-ERR wrong number of arguments for 'evalsha' command");
  EXPECT_EQ(run({"EVAL", kRelease, "x", "a", "b"}), "-ERR value is not an integer or out of range");
  EXPECT_EQ(run({"EVAL", kRelease, "-1", "a", "b"}), "-ERR Number of keys can't be negative");
  EXPECT_EQ(run({"EVAL", kRelease, "3", "a", "b"}),
            "-ERR Number of keys can't be greater than number of args");
  EXPECT_EQ(run({"EVAL", kRelease, "0", "a"}), "-ERR this script needs a key and 1 argument");
  EXPECT_EQ(run({"EVAL", kRelease, "1", "a"}), "-ERR this script needs a key and 1 argument");
  EXPECT_EQ(run({"SCRIPT"}), "-ERR wrong number of arguments for 'script' command");
  EXPECT_EQ(run({"SCRIPT", "LOAD"}), "-ERR wrong number of arguments for 'script|load' command");
  EXPECT_EQ(run({"SCRIPT", "DEBUG", "yes"}), "-ERR unknown subcommand 'DEBUG'. Try SCRIPT HELP.");
  EXPECT_EQ(run({"SCRIPT", "FLUSH", "now"}), "-ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  EXPECT_EQ(work_.looks, 0);
}

TEST_F(LockScriptsTest, ATimeThatIsNoneIsRefusedAndOneThatIsOverRemoves) {
  constexpr std::string_view kExtend =
      "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('pexpire',KEYS[1],ARGV[2]) "
      "else return 0 end";
  constexpr std::string_view kTake =
      "return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])";
  for (const std::string_view time : {"", "x", "1.5", "99999999999999999999"}) {
    EXPECT_EQ(run({"EVAL", kTake, "1", "a", "mine", time}),
              "-ERR value is not an integer or out of range");
    EXPECT_EQ(run({"EVAL", kExtend, "1", "a", "mine", time}),
              "-ERR value is not an integer or out of range");
  }
  EXPECT_EQ(run({"EVAL", kTake, "1", "a", "mine", "0"}),
            "-ERR invalid expire time in 'set' command");
  EXPECT_EQ(run({"EVAL", kTake, "1", "a", "mine", "10"}), "+OK");
  EXPECT_EQ(run({"EVAL", kExtend, "1", "a", "mine", "-1"}), ":1");
  EXPECT_TRUE(work_.keys.empty());
}

TEST_F(LockScriptsTest, ServesAHashAfterItsText) {
  const std::string hash = run({"SCRIPT", "LOAD", kRelease});
  ASSERT_EQ(hash.size(), 40U);
  EXPECT_EQ(run({"SCRIPT", "EXISTS", hash, std::string(40, '0')}), ":1 :0");
  EXPECT_EQ(run({"EVALSHA", hash, "1", "a", "mine"}), ":0");
  EXPECT_EQ(run({"SCRIPT", "FLUSH", "async"}), "+OK");
  EXPECT_EQ(run({"EVALSHA", hash, "1", "a", "mine"}),
            "-NOSCRIPT No matching script. Please use EVAL.");
  EXPECT_EQ(run({"EVAL", kRelease, "1", "a", "mine"}), ":0");
  std::string shouted = hash;
  for (char& c : shouted) c = static_cast<char>(std::toupper(c));
  EXPECT_EQ(run({"EVALSHA", shouted, "1", "a", "mine"}), ":0");
}

TEST_F(LockScriptsTest, ForgetsTheOldestOfManyTexts) {
  const std::string first = run({"SCRIPT", "LOAD", kRelease});
  std::string last;
  for (size_t i = 0; i < LockScripts::kRememberedMax; ++i)
    last = run({"SCRIPT", "LOAD", std::string(kRelease) + "-- " + std::to_string(i)});
  EXPECT_EQ(run({"SCRIPT", "EXISTS", first, last}), ":0 :1");
}

TEST_F(LockScriptsTest, PassesOnErrorsOfTheCluster) {
  work_.broken = Error(ErrorCode::kUnavailable, "no leader");
  EXPECT_EQ(run({"EVAL", kRelease, "1", "a", "mine"}), "error no leader");
}

}  // namespace
}  // namespace kahuna::gateway::redis
