#include <gtest/gtest.h>

#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "sim/frontends/redis/checker.h"
#include "sim/frontends/redis/dialogues.h"
#include "sim/frontends/redis/draws.h"
#include "sim/frontends/redis/model/scripts.h"
#include "tests/runtime/manual_loop.h"

namespace kahuna::sim::redis {
namespace {

// In lower case, with those that scripts run.
std::set<std::string> drawn_command_names() {
  std::set<std::string> names;
  const auto add = [&](std::string_view name) { names.insert(gateway::redis::lower_case(name)); };
  RandomStream random(1, "commands");
  for (int i = 0; i < 20'000; ++i) {
    const DrawOptions options{.kind = Kind(1 + i % int(Kind::kStream)), .wall_ms = 1'000'000'000};
    for (const Command& command : draw_pipeline(random, options)) {
      add(command[0]);
      if (command[0] != "EVAL") continue;
      if (command[1] == kRestoreScript) names.insert({"dump", "restore"});
      if (command[1] != kTwoCommandsScript) continue;
      const size_t first = 4 + std::stoul(command[2]);
      add(command[first + std::stoul(command[first - 1])]);
    }
  }
  for (const Dialogue& dialogue : dialogues())
    for (const DialogueStep& step : dialogue) add(command_of(step.command)[0]);
  return names;
}

TEST(RedisWorkload, SendsEveryCommandOfTheServer) {
  const std::set<std::string> exempt{
      "auth",       // needs users; the scenario auth-redis has them
      "flushall",   // would delete the keys of all other checkers
      "flushdb",    // databases.h sends it, in a database of its own
      "randomkey",  // likewise
      // values.h sends these.
      "hexpire",
      "hpexpire",
      "hexpireat",
      "hpexpireat",
      "hpersist",
      "httl",
      "hpttl",
      "hexpiretime",
      "hpexpiretime",
      "hgetex",
      "hsetex",
      "pfadd",
      "pfcount",
      "pfmerge",
  };
  const std::set<std::string> drawn = drawn_command_names();
  const ManualLoop clock;
  const gateway::redis::Commands table(clock);
  for (const auto& row : table.all()) {
    const std::string name(row.name.substr(0, row.name.find('|')));
    EXPECT_NE(drawn.contains(name), exempt.contains(name))
        << name << " needs a pattern in sim/frontends/redis/patterns.h, or else an exemption";
  }
}

class RedisChoices : public ::testing::Test {
 protected:
  void given(std::string_view command, const Value& reply) {
    past_.commands.push_back(command_of(command));
    past_.replies.push_back(reply);
  }
  // The command ran in kTimedScript.
  void given_at(int second, std::string_view command, const Value& reply) {
    const Value time = texts(std::to_string(second) + " 0");
    given(command, Value::list({time, reply, time}));
    past_.commands.back().insert(past_.commands.back().begin(), {"EVAL", kTimedScript, "1", "s"});
  }
  // Checks all replies, and takes the last one back.
  bool accepts_last() {
    Transcript transcript;
    transcript.sessions.emplace_back().pipelines.push_back(past_);
    past_.commands.pop_back();
    past_.replies.pop_back();
    return check_replies(transcript).finding == Finding::kOk;
  }
  void given_delivery_at(int second) {
    given("XADD s 1-1 f v", Value::bulk("1-1"));
    given("XGROUP CREATE s g 0", Value::status("OK"));
    const Value entry = Value::list({Value::bulk("1-1"), texts("f v")});
    given_at(second, "XREADGROUP GROUP g a STREAMS s >",
             Value::list({Value::bulk("s"), Value::list({entry})}));
  }
  static Value texts(std::string_view words) {
    Value list = Value::list({});
    for (const std::string& word : command_of(words)) list.items.push_back(Value::bulk(word));
    return list;
  }

 private:
  Pipeline past_;
};

TEST_F(RedisChoices, IdleTimeAndDeliveryCountAreExact) {
  given_delivery_at(10);
  for (const auto& [idle, count] : {std::pair(2000, 1), {1999, 1}, {2001, 1}, {2000, 2}}) {
    Value row = texts("1-1 a");
    row.items.insert(row.items.end(), {Value::integer(idle), Value::integer(count)});
    given_at(12, "XPENDING s g - + 9", Value::list({row}));
    EXPECT_EQ(accepts_last(), idle == 2000 && count == 1);
  }
}

TEST_F(RedisChoices, ClaimTakesExactlyTheIdleEntries) {
  given_delivery_at(10);
  for (const bool takes : {false, true}) {
    const Value reply = takes ? texts("1-1") : Value::list({});
    given_at(12, "XCLAIM s g b 2000 1-1 JUSTID", reply);
    EXPECT_EQ(accepts_last(), takes);
    given_at(12, "XCLAIM s g b 2001 1-1 JUSTID", reply);
    EXPECT_EQ(accepts_last(), !takes);
    given("XCLAIM s g b 2000 1-1 JUSTID", reply);
    EXPECT_TRUE(accepts_last()) << "at an unknown time";
  }
}

TEST_F(RedisChoices, IdRisesWhenTheClockGoesBack) {
  given_at(5, "XADD s * f v", Value::bulk("5000-0"));
  for (const std::string id : {"4000-0", "5000-0", "5000-1", "5001-0"}) {
    given_at(4, "XADD s * f v", Value::bulk(id));
    EXPECT_EQ(accepts_last(), id == "5000-1");
  }
}

TEST_F(RedisChoices, ApproximateTrimKeepsTheWantedLength) {
  given("XADD s 1-1 f v", Value::bulk("1-1"));
  given("XADD s MAXLEN ~ 1 1-2 f v", Value::bulk("1-2"));
  for (const int length : {0, 1, 2, 3}) {
    given("XLEN s", Value::integer(length));
    EXPECT_EQ(accepts_last(), length == 1 || length == 2);
  }
}

TEST_F(RedisChoices, PopTakesDistinctMembers) {
  given("SADD s a b c d", Value::integer(4));
  given("SPOP s", Value::bulk("c"));
  for (const std::string_view members : {"d a", "a a", "a c", "a", "a b d"}) {
    given("SPOP s 2", texts(members));
    EXPECT_EQ(accepts_last(), members == "d a");
  }
}

}  // namespace
}  // namespace kahuna::sim::redis
