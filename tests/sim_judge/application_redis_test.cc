#include "kahuna/text/encoding.h"
#include "runtime/digest.h"
#include "tests/sim_judge/application_timeline.h"

namespace kahuna::sim {
namespace {

using ApplicationRedis = TimelineTest;

TEST_F(ApplicationRedis, EachCommandGetsItsReplyHoweverTheBytesAreSplit) {
  const std::string sent = resp_array({"set", "a", "x\r\n*1"}) + "\r\nGET \"b c\"\nHGETALL h\r\n" +
                           resp_array({"INCR", "h"});
  const std::string replies =
      "+OK\r\n$-1\r\n%2\r\n$0\r\n\r\n,1.5\r\n=5\r\ntxt:v\r\n~3\r\n#t\r\n_\r\n*0\r\n-WRONGTYPE "
      "no\r\n";
  for (size_t size = 1; size <= sent.size(); ++size) {
    std::string passed;
    for (size_t at = 0; at < sent.size(); at += size)
      passed += wire.on_send(ada, sent.substr(at, size)).bytes;
    for (size_t at = 0; at < replies.size(); at += size) wire.on_data(replies.substr(at, size));
    ASSERT_EQ(passed, sent);
    ASSERT_EQ(lines(),
              (Lines{"SET a 'x\\x0d\\n*1' -> OK", "GET 'b c' -> (nil)",
                     "HGETALL h -> {'': 1.5, v: [true, (nil), []]}", "INCR h -> WRONGTYPE no"}));
  }
}

TEST_F(ApplicationRedis, AMalformedCommandReachesTheNodeUnchanged) {
  EXPECT_EQ(wire.on_send(ada, "*1\r\n:5\r\nrest").bytes, "*1\r\n:5\r\nrest");
  wire.on_data("-ERR Protocol error\r\n");
  EXPECT_EQ(lines(), Lines{"(MALFORMED) -> ERR Protocol error"});
}

TEST_F(ApplicationRedis, CommandsWithoutTheirArgumentsShow) {
  for (const char* name :
       {"EVAL", "EVALSHA x 9", "EVAL \"redis.call('\" 0", "EVAL redis.call( x", "SCRIPT",
        "SCRIPT LOAD", "SET", "EXPIRE", "AUTH", "HELLO 3 AUTH", "SUBSCRIBE", "EXEC"}) {
    call(name, "-ERR wrong");
    EXPECT_EQ(lines().size(), 1) << name;
  }
}

TEST_F(ApplicationRedis, BigValuesInSmallPiecesShowBriefly) {
  const std::string sent = resp_array({"SET", "a", "\xff" + std::string(999'999, '\n')});
  const std::string reply = resp_array(Lines(300'000, "v"));
  EXPECT_EQ(wire.on_send(ada, sent).bytes.size(), sent.size());
  call("LRANGE l 0 -1", "+OK");
  for (size_t at = 0; at < reply.size(); at += 5) wire.on_data(reply.substr(at, 5));
  const Lines shown = lines();
  EXPECT_TRUE(shown[0].starts_with("SET a '\\xff\\n") &&
              shown[0].ends_with("(1000000 bytes) -> OK"));
  EXPECT_TRUE(shown[1].ends_with("v, ... 300000 in all]"));
  EXPECT_LT(shown[0].size() + shown[1].size(), 300);
}

TEST_F(ApplicationRedis, QueuedCommandsGetTheOutcomeOfExec) {
  const std::string sent = "MULTI\nINCR a\nEXEC", queued = "+OK\r\n+QUEUED";
  call(sent, queued + "\r\n*-1");
  EXPECT_EQ(lines(), (Lines{"MULTI", "  INCR a -> not executed",
                            "EXEC -> aborted: a watched key has changed"}));
  call(sent, "+OK\r\n-ERR no\r\n-EXECABORT errors");
  EXPECT_EQ(lines(), (Lines{"MULTI", "  INCR a -> ERR no", "EXEC -> aborted: EXECABORT errors"}));
  call("MULTI\nINCR a\nDISCARD", queued + "\r\n+OK");
  EXPECT_EQ(lines()[1], "  INCR a -> not executed");
  EXPECT_EQ(work().successes, 0);
  call(sent, queued + "\r\n*1\r\n:7");
  EXPECT_EQ(lines(), (Lines{"MULTI", "  INCR a -> 7", "EXEC -> committed"}));
  call(sent, queued);
  wire.on_lost();
  EXPECT_EQ(lines()[1], "  INCR a -> connection lost, outcome unknown");
}

TEST_F(ApplicationRedis, MessagesAreNotTakenForReplies) {
  for (const char type : {'*', '>'}) {
    wire.on_send(ada, "SUBSCRIBE a b\nUNSUBSCRIBE\nLRANGE l 0 2\n");
    for (const char* words :
         {"subscribe a 1", "subscribe b 2", "message a hi", "unsubscribe a 1", "unsubscribe b 0"})
      wire.on_data(resp_array(split_list(words, ' '), type));
    wire.on_data(resp_array({"invalidate", "k"}, '>') + resp_array({"message", "x", "y"}));
    EXPECT_EQ(lines(),
              (Lines{"SUBSCRIBE a b -> OK", "UNSUBSCRIBE -> OK", "LRANGE l 0 2 -> [message, x, y]",
                     "message on a: hi", "push [invalidate, k]"}));
  }
}

TEST_F(ApplicationRedis, HandshakesAreHiddenAndAreNeitherWorkNorSteps) {
  for (const std::string command : {"hello 3", "AUTH pw", "SELECT 2", "CLIENT ID", "INFO",
                                    "COMMAND DOCS", "ECHO kahuna-handshake", "QUIT"}) {
    EXPECT_FALSE(wire.on_send(ada, command + "\n").is_step) << command;
    wire.on_data("+OK\r\n");
  }
  call("CLIENT MAINT_NOTIFICATIONS ON", "-ERR unknown subcommand");
  call("SELECT 16", "-ERR out of range");
  EXPECT_EQ(lines(), Lines{"SELECT 16 -> ERR out of range"});
  EXPECT_EQ(work().attempts, 0);
  EXPECT_TRUE(wire.on_send(ada, "SELECT 1\nGET a\n").is_step);
}

TEST_F(ApplicationRedis, PasswordsNeverShow) {
  for (const char* command : {"AUTH hunter2", "HELLO 3 auth app hunter2", "ACL SETUSER a >hunter2",
                              "CONFIG SET requirepass hunter2", "MIGRATE h 1 k 0 1 AUTH hunter2"}) {
    call(command, "-ERR wrong: 'hunter2'");
    EXPECT_FALSE(lines().at(0).contains("hunter2")) << command;
  }
}

TEST_F(ApplicationRedis, AScriptShowsItsCommandsOnEveryConnection) {
  const std::string source =
      "-- redis.call('x')\nlocal r = redis.call r('get', KEYS[1]) r(\"del\", KEYS[1])";
  const std::string hash = text::to_hex(sha1(source)), start = hash.substr(0, 8);
  call("EVALSHA " + hash + " 1 k", "-NOSCRIPT");
  connect(kRedisPort).on_send(bob, resp_array({"SCRIPT", "LOAD", source}));
  call("EVALSHA " + hash + " 1 k t", ":1");
  EXPECT_EQ(lines(), (Lines{"EVALSHA <" + start + "> k -> NOSCRIPT", "SCRIPT LOAD <GET, DEL>",
                            "EVALSHA <GET, DEL> k with t -> 1"}));
}

TEST_F(ApplicationRedis, ScriptsThatOnlyCheckAndProlongAreRenewals) {
  const std::string check = "if redis.call('get', key) ~= ARGV[1] then return 0 end ";
  const std::pair<std::string, bool> cases[] = {
      {check + "redis.call('pexpire', key, ARGV[2] + redis.call('pttl', key)) return 1", true},
      {check + "redis.call('set', key, ARGV[1], 'PX', ARGV[2]) return #KEYS", true},
      {check + "redis.call('set', key, ARGV[3], 'PX', ARGV[2])", false},
      {check + "redis.call('pexpire', other, 1) redis.call('del', key)", false},
      {check + "redis.call('pexpire', key, 1) redis.call(get, key)", false},
      {"redis.call('exists', key) redis.call('set', key, ARGV[1], 'PX', ARGV[2])", false}};
  for (const auto& [source, is_renewal] : cases) {
    call(resp_array({"EVAL", source, "0"}), ":1");
    EXPECT_EQ(lines().at(0).starts_with("renewal: EVAL <GET, "), is_renewal) << source;
  }
}

TEST_F(ApplicationRedis, OnlyAnExpireThatProlongsIsARenewal) {
  for (const char* command : {"EXPIRE a 10", "PEXPIRE a 10000", "EXPIRE a 1"}) call(command, ":1");
  wait(2000);
  call("EXPIRE a 10", ":0");
  call("EXPIRE a 10", ":1");
  EXPECT_EQ(lines(), (Lines{"EXPIRE a 10 -> 1", "renewal: PEXPIRE a 10000 -> 1", "EXPIRE a 1 -> 1",
                            "renewal: EXPIRE a 10 -> 0", "EXPIRE a 10 -> 1"}));
  call("SET a 1\nEXPIRE a 20", "+OK\r\n:1");
  EXPECT_EQ(lines()[1], "EXPIRE a 20 -> 1");
}

TEST_F(ApplicationRedis, TimeoutsAndBrokenConnectionsSaySo) {
  call("BLPOP q 1\nINCR a", "*-1");
  WireCalls lost = connect(kRedisPort), silent = connect(kRedisPort);
  lost.on_send(ada, "SELECT 1\nINCR b\n");
  silent.on_send(ada, "AUTH pw\nSELECT 1\n");
  wait(500);
  lost.on_lost();
  for (WireCalls* each : {&wire, &lost, &silent}) each->on_close();
  WireCalls(timeline, knowledge, ada, {"n2", kRedisPort})
      .on_refused({ErrorCode::kUnavailable, "connection refused"});
  EXPECT_EQ(lines(), (Lines{"BLPOP q 1 -> timeout (nil)", "INCR a -> timeout, outcome unknown",
                            "INCR b -> connection lost, outcome unknown", "AUTH *** -> timeout",
                            "connect n2:6379 -> connection refused"}));
  EXPECT_EQ(work().unknown, 2);
}

}  // namespace
}  // namespace kahuna::sim
