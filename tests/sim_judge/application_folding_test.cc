#include "tests/sim_judge/application_timeline.h"

namespace kahuna::sim {
namespace {

struct ApplicationFolding : TimelineTest {
  void repeat(int times, const std::string& command, const std::string& reply) {
    for (int i = 0; i < times; ++i, wait(100)) call(command, reply);
  }
  void client_call(const Machine& machine, const std::string& text, std::string_view result = "") {
    timeline.end(timeline.begin(machine, text), CallOutcome::kOk, result);
  }
};

TEST_F(ApplicationFolding, ACycleWithTokensAndACountdownIsOneLine) {
  for (int i = 0; i < 50; ++i, wait(100)) {
    call(fmt::format("SET l t{} NX", i), "_");
    client_call(bob, "lock 'x'.renew()");
    call("PTTL l", fmt::format(":{}", 5000 - 100 * i));
  }
  EXPECT_EQ(timeline.new_results(ada), 2);
  call("SET l t NX", "+OK");
  EXPECT_EQ(
      lines(),
      (Lines{"50 times in 4.9 s: SET l t0 NX -> (nil) (arguments vary); PTTL l -> 5000 ... 100",
             "50 times in 4.9 s: lock 'x'.renew()", "SET l t NX -> OK"}));
}

TEST_F(ApplicationFolding, AChangedResultEndsASeries) {
  repeat(3, "GET a", "+0");
  repeat(1, "GET a", "+1");
  repeat(4, "GET a", "+0");
  EXPECT_EQ(lines(), (Lines{"3 times in 200 ms: GET a -> 0", "GET a -> 1",
                            "4 times in 300 ms: GET a -> 0"}));
  for (const char last : {'1', '2', '3'}) call("GET b", "+" + std::string(500, 'x') + last);
  for (const char* ttl : {":2", ":1", ":9", ":8", ":-2"}) call("TTL b", ttl);
  for (const char last : {'1', '2', '3'}) call("GET " + std::string(31, 'f') + last, "_");
  EXPECT_EQ(lines().size(), 11);
}

TEST_F(ApplicationFolding, WritesAndNotesAreNeverFolded) {
  const std::pair<std::string, std::string> writes[] = {
      {"INCR a", ":1"},
      {"INCR a", "-ERR outcome unknown"},
      {"SET a 1", "+OK"},
      {"SET a 1 GET", "_"},
      {"LPOP q", "+job"},
      {"PUBLISH c m", ":0"},
      {"EVAL \"if x then return 0 end return redis.call('decr', 'a')\" 0", ":0"},
      {"EVAL \"if x then return nil end redis.call('incr', 'a')\" 0", "_"}};
  for (const auto& [command, reply] : writes) {
    repeat(4, command, reply);
    EXPECT_EQ(lines().size(), 4) << command;
  }
  for (int i = 0; i < 4; ++i) {
    client_call(ada, "get('a')", "0");
    client_call(ada, "put('a', 'x.get()')");
    timeline.note(bob, "charged");
  }
  EXPECT_EQ(lines().size(), 12);
}

TEST_F(ApplicationFolding, AScriptThatRefusesBeforeItWritesIsAPoll) {
  const std::string source =
      "if redis.call('exists', k) == 1 then return 0 end redis.call('set', k, v) return #KEYS";
  for (int i = 0; i < 6; ++i)
    call(resp_array({"EVAL", source, "1", "l", fmt::format("{:f>32}", i)}), i < 3 ? ":0" : ":1");
  EXPECT_EQ(lines().size(), 4);
}

TEST_F(ApplicationFolding, RenewalsFoldAcrossWorkButNotAcrossAWriteOfTheirKey) {
  for (int round = 0; round < 2; ++round) {
    call("SET l t EX 5", "+OK");
    repeat(10, "EXPIRE l 5\nDEL a", ":1\r\n:1");
    Lines expected{"SET l t EX 5 -> OK", "10 times in 900 ms: renewal: EXPIRE l 5 -> 1"};
    expected.insert(expected.end(), 10, "DEL a -> 1");
    EXPECT_EQ(lines(), expected);
  }
}

TEST_F(ApplicationFolding, AFewRenewalsKeepTheirPlacesBetweenWrites) {
  call("SET l t EX 5", "+OK");
  repeat(9, "EXPIRE l 5\nDEL a", ":1\r\n:1");
  Lines expected{"SET l t EX 5 -> OK"};
  for (int i = 0; i < 9; ++i)
    expected.insert(expected.end(), {"renewal: EXPIRE l 5 -> 1", "DEL a -> 1"});
  EXPECT_EQ(lines(), expected);
}

TEST_F(ApplicationFolding, TheExtensionOfAKeyIsAWrite) {
  for (int i = 0; i < 12; ++i) client_call(ada, "extend('session/1', 60)");
  EXPECT_EQ(lines(), Lines(12, "extend('session/1', 60)"));
}

TEST_F(ApplicationFolding, APauseOrARestartEndsASeries) {
  repeat(3, "GET a", "_");
  wait(10'000);
  repeat(3, "GET a", "_");
  timeline.abandon(ada);
  repeat(3, "GET a", "_");
  EXPECT_EQ(lines(), Lines(3, "3 times in 200 ms: GET a -> (nil)"));
}

TEST_F(ApplicationFolding, TheLastLinesKeepASeriesThatBeganEarly) {
  for (int i = 0; i < 100; ++i) {
    client_call(bob, "lock 'x'.renew()");
    repeat(1, "INCR a", fmt::format(":{}", i));
  }
  const std::string text = timeline.explain(report());
  EXPECT_TRUE(text.contains("bob    100 times in 9.9 s: lock 'x'.renew()\n")) << text;
  EXPECT_TRUE(text.contains("41 earlier lines") && text.ends_with("INCR a -> 99\n")) << text;
}

TEST_F(ApplicationFolding, TwinRunsAndTheSummaryGetSingleCalls) {
  repeat(5, "GET a", "_");
  EXPECT_EQ(report(/*folds=*/false).recording.calls.size(), 5);
  EXPECT_EQ(work().successes, 5);
}

}  // namespace
}  // namespace kahuna::sim
