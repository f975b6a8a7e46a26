#include <gtest/gtest.h>

#include "sim/frontends/redis/checker.h"
#include "sim/frontends/redis/lists.h"
#include "sim/frontends/redis/model/scripts.h"
#include "sim/frontends/redis/workload.h"

namespace kahuna::sim::redis {
namespace {

// A command, and its reply in RESP2 without the last line end. An empty reply has not arrived.
using Exchange = std::pair<std::string_view, std::string>;

// One session, whose pipelines take no time and lie a second apart.
Finding finding_of(const std::vector<std::vector<Exchange>>& pipelines) {
  Transcript transcript;
  Session& session = transcript.sessions.emplace_back();
  for (const std::vector<Exchange>& exchanges : pipelines) {
    const Duration now = Duration::seconds(std::ssize(session.pipelines));
    Pipeline& pipeline = session.pipelines.emplace_back(Pipeline{.sent = now, .answered = now});
    for (const auto& [command, reply] : exchanges) {
      const std::string bytes = reply + "\r\n";
      std::string_view rest = bytes;
      pipeline.commands.push_back(command_of(command));
      pipeline.replies.push_back(reply.empty() ? Value() : *decode(rest, /*is_resp3=*/false));
    }
  }
  return check_replies(transcript).finding;
}

TEST(RedisChecker, RejectsAWrongReply) {
  EXPECT_EQ(finding_of({{{"INCR a", ":1"}, {"INCRBY a 2", ":3"}}}), Finding::kOk);
  EXPECT_EQ(finding_of({{{"INCR a", ":1"}, {"INCRBY a 2", ":2"}}}), Finding::kViolation);
  EXPECT_EQ(finding_of({{{"INCR a", "-WRONGTYPE"}}}), Finding::kViolation);
}

TEST(RedisChecker, RejectsTheEffectOfARefusedCommand) {
  EXPECT_EQ(finding_of({{{"INCR a", "-TRYAGAIN"}, {"INCR a", ":1"}}}), Finding::kOk);
  EXPECT_EQ(finding_of({{{"INCR a", "-TRYAGAIN"}, {"INCR a", ":2"}}}), Finding::kViolation);
}

TEST(RedisChecker, LetsAnUnknownWriteTakeEffectLateButOnce) {
  const Exchange unknown{"INCR a", "-ERR outcome unknown"};
  EXPECT_EQ(finding_of({{unknown, {"INCR a", ":1"}}, {{"INCR a", ":3"}}}), Finding::kOk);
  EXPECT_EQ(finding_of({{unknown, {"INCR a", ":2"}}, {{"INCR a", ":4"}}}), Finding::kViolation);
}

TEST(RedisChecker, RejectsHalfOfAnUnansweredTransaction) {
  const std::vector<Exchange> lost{{"MULTI", ""}, {"INCR a", ""}, {"INCR b", ""}, {"EXEC", ""}};
  EXPECT_EQ(finding_of({lost, {{"EXISTS a b", ":2"}}}), Finding::kOk);
  EXPECT_EQ(finding_of({lost, {{"EXISTS a b", ":1"}}}), Finding::kViolation);
}

TEST(RedisChecker, BoundsATimeToLive) {
  EXPECT_EQ(finding_of({{{"SET a 1 PX 500", "+OK"}}, {{"EXISTS a", ":0"}}}), Finding::kOk);
  const std::vector<Exchange> set{{"SET a 1 EX 5", "+OK"}};
  EXPECT_EQ(finding_of({set, {{"PTTL a", ":4000"}}}), Finding::kOk);
  for (const char* wrong : {":3900", ":5001", ":-1", ":-2"})
    EXPECT_EQ(finding_of({set, {{"PTTL a", wrong}}}), Finding::kViolation) << wrong;
}

TEST(RedisChecker, RequiresAnAbortExactlyAfterAWatchedKeyHasChanged) {
  const auto after = [](const Exchange& between, const char* exec) {
    return finding_of({{{"INCR a", ":1"},
                        {"WATCH a", "+OK"},
                        between,
                        {"MULTI", "+OK"},
                        {"PING", "+QUEUED"},
                        {"EXEC", exec}}});
  };
  EXPECT_EQ(after({"SET a 1", "+OK"}, "*-1"), Finding::kOk);
  EXPECT_EQ(after({"SET a 1", "+OK"}, "*1\r\n+PONG"), Finding::kViolation);
  EXPECT_EQ(after({"SET b 1", "+OK"}, "*1\r\n+PONG"), Finding::kOk);
  EXPECT_EQ(after({"SET b 1", "+OK"}, "*-1"), Finding::kViolation);
  EXPECT_EQ(after({"WATCH b", "-TRYAGAIN"}, "*-1"), Finding::kOk);
  EXPECT_EQ(after({"WATCH b", "-TRYAGAIN"}, "*1\r\n+PONG"), Finding::kViolation);
}

TEST(RedisChecker, KnowsTheOrderOfEachCollection) {
  const char *ab = "*2\r\n$1\r\na\r\n$1\r\nb", *ba = "*2\r\n$1\r\nb\r\n$1\r\na";
  const auto after = [](const char* write, const char* read, const char* reply) {
    return finding_of({{{write, ":2"}, {read, reply}}});
  };
  EXPECT_EQ(after("LPUSH k a b", "LRANGE k 0 -1", ba), Finding::kOk);
  EXPECT_EQ(after("LPUSH k a b", "LRANGE k 0 -1", ab), Finding::kViolation);
  EXPECT_EQ(after("ZADD k 10 a 9 b", "ZRANGE k 0 -1", ba), Finding::kOk);
  EXPECT_EQ(after("ZADD k 10 a 9 b", "ZRANGE k 0 -1", ab), Finding::kViolation);
  EXPECT_EQ(after("SADD k a b", "SMEMBERS k", ba), Finding::kOk);
  EXPECT_EQ(after("SADD k a c", "SMEMBERS k", ba), Finding::kViolation);
}

TEST(RedisChecker, MovesTheExpiryWithARenamedKey) {
  const std::vector<Exchange> rename{{"SET a 1 EX 5", "+OK"}, {"RENAME a b", "+OK"}};
  EXPECT_EQ(finding_of({rename, {{"EXISTS a", ":0"}, {"TTL b", ":4"}}}), Finding::kOk);
  EXPECT_EQ(finding_of({rename, {{"TTL b", ":-1"}}}), Finding::kViolation);
}

TEST(RedisModel, KeepsTheWritesOfAScriptThatFails) {
  Store store;
  Moment moment;
  EXPECT_EQ(apply(store, {"EVAL", kFailingScript, "0", "SADD", "k", "a"}, moment).text, kHalfway);
  EXPECT_EQ(apply(store, {"SCARD", "k"}, moment).number, 1);
}

TEST(RedisProtocol, ShortensALongElementOnlyIfItIsIntact) {
  const std::string word = long_word("m7", 300);
  std::string bytes = encode({word});
  EXPECT_GT(bytes.size(), 300u);
  std::string_view rest = bytes;
  EXPECT_EQ(decode(rest, false)->items[0].text, word);
  bytes[200] = '?';
  rest = bytes;
  EXPECT_NE(decode(rest, false)->items[0].text, word);
}

TEST(RedisProtocol, TakesTheTypesOfResp3OnlyInResp3) {
  for (const std::string_view bytes : {"~0\r\n", ">0\r\n", ",5\r\n", "#t\r\n", "=5\r\ntxt:a\r\n"})
    for (const bool is_resp3 : {false, true}) {
      std::string_view rest = bytes;
      EXPECT_EQ(decode(rest, is_resp3)->type != Value::Type::kMalformed, is_resp3) << bytes;
    }
}

// Two reads overlap a transaction that appends to both keys. The first read shows it, and the second not.
Finding finding_of_reads(int64_t first_pipeline, int64_t second_pipeline) {
  History history;
  const NameId a = history.name("a"), b = history.name("b");
  const auto begin = [&](int64_t pipeline, std::vector<Step> steps) {
    const OperationNumber number = history.invoke_transaction(
        {.family = family(), .argument = pipeline, .process = history.next_process()}, Time());
    history.set_steps(number, std::move(steps));
    return number;
  };
  for (const OperationNumber number :
       {begin(9,
              {{.appends = true, .key = a, .value = 1}, {.appends = true, .key = b, .value = 2}}),
        begin(first_pipeline, {{.key = a, .seen = {1}, .answered = true}}),
        begin(second_pipeline, {{.key = b, .answered = true}})})
    history.complete_transaction(number, Time());
  return check_lists(history).finding;
}

TEST(RedisLists, OrderTheReadsOfOnePipelineOnly) {
  EXPECT_EQ(finding_of_reads(1, 2), Finding::kOk);
  EXPECT_EQ(finding_of_reads(1, 1), Finding::kViolation);
}

}  // namespace
}  // namespace kahuna::sim::redis
