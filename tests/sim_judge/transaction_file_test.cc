// Transactions in history files: reading, writing, and invalid lines.
#include <gtest/gtest.h>

#include "sim/checkers/isolation.h"
#include "tests/sim_judge/history_builder.h"

namespace kahuna::sim {
namespace {

std::string refusal(std::string_view text) {
  const auto history = History::from_json_lines(text);
  return history ? "none" : history.error().text;
}

TEST(TransactionFile, HasALineForEachEvent) {
  HistoryBuilder h;
  const auto first = h.begin({h.append("a/1", 7), h.see("a/2", {3, 4}), h.see("a/3", {})});
  h.commit(first);
  h.unknown(h.begin({h.append("a/1", 8), h.see("a/2", {})}));
  h.failed(h.begin({h.see("a/2", {3})}));
  h.begin({h.see("a/2", {3})});
  const std::string text = h.history.to_json_lines();
  EXPECT_EQ(
      text,
      R"({"process":0,"type":"invoke","f":"txn","value":[["append","a/1",7],["r","a/2",null],["r","a/3",null]],"time":1000,"client":0}
{"process":0,"type":"ok","f":"txn","value":[["append","a/1",7],["r","a/2",[3,4]],["r","a/3",[]]],"time":2000}
{"process":1,"type":"invoke","f":"txn","value":[["append","a/1",8],["r","a/2",null]],"time":3000,"client":0}
{"process":1,"type":"info","f":"txn","value":[["append","a/1",8],["r","a/2",null]],"error":"unknown","time":4000}
{"process":2,"type":"invoke","f":"txn","value":[["r","a/2",null]],"time":5000,"client":0}
{"process":2,"type":"fail","f":"txn","value":[["r","a/2",[3]]],"error":"unavailable","time":6000}
{"process":3,"type":"invoke","f":"txn","value":[["r","a/2",[3]]],"time":7000,"client":0}
)");
  const auto again = History::from_json_lines(text);
  ASSERT_TRUE(again) << again.error().text;
  EXPECT_EQ(again->to_json_lines(), text);
  EXPECT_EQ(again->counts().ok, 1u);
  EXPECT_EQ(again->counts().writes_done, 1u);
  EXPECT_EQ(again->describe(0),
            "#0 p0 txn append a/1 7, read a/2 [3 4], read a/3 [] -> done [events 1..2]");
}

TEST(TransactionFile, AcceptsJepsenHistories) {
  const auto history = History::from_json_lines(
      R"({"index":0,"type":"invoke","process":0,"time":10,"f":"txn","value":[["r",3,null],["append",3,1]]}
{"index":1,"type":"info","process":"nemesis","time":11,"f":"start-partition","value":["n1","n2"],"latency":1.5e-3}
{"index":2,"type":"ok","process":0,"time":12,"f":"txn","value":[["r",3,null],["append",3,1]]}
{"index":3,"type":"invoke","process":1,"time":13,"f":"txn","value":[["r",3,null]]}
{"index":4,"type":"ok","process":1,"time":14,"f":"txn","value":[["r",3,[1]]]}
{"index":5,"type":"invoke","process":1,"time":15,"f":"txn","value":[["append",3,2]]}
{"index":6,"type":"info","process":1,"time":16,"f":"txn","value":null,"error":["timeout","n1"]}
)");
  ASSERT_TRUE(history) << history.error().text;
  EXPECT_EQ(history->transactions().size(), 3u);
  EXPECT_EQ(history->operations()[2].completion, Completion::kInfo);
  EXPECT_EQ(history->transactions()[2].size(), 1u);
  EXPECT_EQ(check_isolation(*history).finding, Finding::kOk);
}

TEST(TransactionFile, LetsACompletionAddSteps) {
  const auto history = History::from_json_lines(
      R"({"process":0,"type":"invoke","f":"txn","value":[]}
{"process":0,"type":"ok","f":"txn","value":[["append","x",1],["r","x",[1]]]}
{"process":1,"type":"invoke","f":"txn","value":[["append","x",2],["append","y",2]]}
{"process":1,"type":"info","f":"txn","value":[["append","x",2]]}
)");
  ASSERT_TRUE(history) << history.error().text;
  EXPECT_EQ(history->transactions()[0].size(), 2u);
  EXPECT_EQ(history->transactions()[1].size(), 2u);
}

TEST(TransactionFile, MixesWithOtherOperations) {
  const auto history = History::from_json_lines(
      R"({"process":0,"type":"invoke","f":"write","key":"k","value":1}
{"process":1,"type":"invoke","f":"txn","value":[["append","x",1]]}
{"process":0,"type":"ok","f":"write","key":"k","value":1,"done":true,"revision":0}
{"process":1,"type":"ok","f":"txn","value":[["append","x",1]]}
)");
  ASSERT_TRUE(history) << history.error().text;
  EXPECT_EQ(check_registers(*history).finding, Finding::kOk);
  EXPECT_EQ(check_registers(*history).checked, 1u);
}

TEST(TransactionFile, NamesTheLineThatIsWrong) {
  const std::string invoke = R"({"process":0,"type":"invoke","f":"txn","value":[["append","x",1]]})"
                             "\n";
  const auto invoked = [&](const char* steps) {
    return refusal(R"({"process":0,"type":"invoke","f":"txn","value":)" + std::string(steps) + "}");
  };
  const auto completed = [&](const char* rest) {
    return refusal(invoke + R"({"process":0,"f":"txn",)" + rest + "}");
  };
  EXPECT_EQ(invoked("7"), "history line 1: the value of a txn is a list of its steps");
  EXPECT_EQ(invoked("[1,2]"), "history line 1: the value of a txn is a list of its steps");
  EXPECT_EQ(invoked(R"([["r","x",null],["w","x",1]])"),
            R"(history line 1: step 2: it is neither ["append", key, value] nor ["r", key, list])");
  EXPECT_EQ(invoked(R"([["append","x",-1]])"),
            "history line 1: step 1: it appends no number from 0 to 9223372036854775807");
  EXPECT_EQ(invoked(R"([["append","x",9223372036854775808]])"),
            "history line 1: step 1: it appends no number from 0 to 9223372036854775807");
  EXPECT_EQ(invoked(R"([["append","x",1.5]])"),
            "history line 1: step 1: it appends no number from 0 to 9223372036854775807");
  EXPECT_EQ(invoked(R"([["append",null,1]])"),
            "history line 1: step 1: its key is neither a text nor a whole number");
  EXPECT_EQ(invoked(R"([["r","x",7]])"),
            "history line 1: step 1: it reads neither a list of numbers nor null");
  EXPECT_EQ(invoked(R"([["r","x",["a"]]])"),
            "history line 1: step 1: it reads neither a list of numbers nor null");
  EXPECT_EQ(completed(R"("type":"ok","value":[["append","x",2]])"),
            "history line 2: step 1 differs from invoke's");
  EXPECT_EQ(
      completed(R"("type":"ok","value":null)"),
      "history line 2: an ok txn lists all steps of its invoke, with the results of its reads");
  EXPECT_EQ(completed(R"("type":"done","value":null)"),
            "history line 2: type is none of invoke, ok, fail, info");
  EXPECT_EQ(refusal(invoke + R"({"process":0,"type":"ok","f":"read","key":"x","value":null})"),
            "history line 2: f differs from invoke's");
  EXPECT_EQ(refusal(invoke + invoke), "history line 2: this process has an operation open already");
}

}  // namespace
}  // namespace kahuna::sim
