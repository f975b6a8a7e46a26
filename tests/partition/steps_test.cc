// Transactions that are known beforehand, and what is wrong with some, whatever the state.
#include "kahuna/partition/state/steps.h"

#include "tests/partition/txn_fixture.h"

namespace kahuna::partition {
namespace {

// --- conditions and steps ---

class TransactionsSteps : public TransactionsTest {
 protected:
  using Of = Condition::Of;
  using Relation = Condition::Relation;
  struct Reported {
    bool held = false;
    std::vector<const txn::Found*> steps;
    std::string body;
  };
  std::unique_ptr<Reported> carry_out(const TxnCommit& transaction) {
    auto result = std::make_unique<Reported>();
    const Reply reply = commit(transaction);
    EXPECT_EQ(reply.outcome, Outcome::kDone);
    result->body = reply.body;
    read_results(*result);
    return result;
  }
  static void read_results(Reported& result) {
    const auto* results = flatbuffers::GetRoot<txn::Results>(result.body.data());
    result.held = results->held();
    if (results->results())
      result.steps.assign(results->results()->begin(), results->results()->end());
  }
  bool holds(const TxnCondition& condition) {
    return carry_out({.conditions = {condition}, .then = {{.key = "other"}}})->held;
  }
  // Which of =, !=, < and > hold.
  std::string relations(TxnCondition condition) {
    std::string all;
    const std::string signs = "=!<>";
    for (size_t i = 0; i < signs.size(); ++i) {
      condition.relation = Relation(i);
      if (holds(condition)) all += signs[i];
    }
    return all;
  }
};

TEST_F(TransactionsSteps, ConditionsCompareAsEtcdDoes) {
  observe(10);
  put("k", "b");
  observe(20);
  put("k", "b");
  put("k", "m");
  const auto number = [](Timestamp of) { return static_cast<int64_t>(of.value()); };
  EXPECT_EQ(relations({"k", Of::kValue, {}, 0, "m"}), "=");
  EXPECT_EQ(relations({"k", Of::kValue, {}, 0, "z"}), "!<");
  EXPECT_EQ(relations({"k", Of::kValue, {}, 0, ""}), "!>");
  EXPECT_EQ(relations({"k", Of::kVersion, {}, number(version(20))}), "=");
  EXPECT_EQ(relations({"k", Of::kVersion, {}, 0}), "!>");
  EXPECT_EQ(relations({"k", Of::kCreated, {}, number(version(10))}), "=");
  EXPECT_EQ(relations({"k", Of::kWrites, {}, 3}), "=");
  EXPECT_EQ(relations({"k", Of::kWrites, {}, 4}), "!<");
  EXPECT_EQ(relations({"k", Of::kRevision, {}, 2}), "=");
  EXPECT_EQ(relations({"k", Of::kLease, {}, 0}), "=");
}

TEST_F(TransactionsSteps, AnAbsentKeyHasOnlyZeroesAndNoValue) {
  put("gone", "v");
  remove("gone");
  for (const std::string key : {"never", "gone"}) {
    EXPECT_EQ(relations({key, Of::kValue, {}, 0, ""}), "") << key;
    EXPECT_EQ(relations({key, Of::kValue, {}, 0, "v"}), "") << key;
    for (const Of of : {Of::kVersion, Of::kCreated, Of::kWrites, Of::kLease})
      EXPECT_EQ(relations({key, of, {}, 0}), "=") << key << static_cast<int>(of);
    EXPECT_EQ(relations({key, Of::kRevision, {}, -1}), "=") << key;
  }
  observe(10);
  put("gone", "back");
  EXPECT_EQ(relations({"gone", Of::kWrites, {}, 1}), "=") << "it begins anew";
  EXPECT_EQ(relations({"gone", Of::kRevision, {}, 2}), "=") << "its revisions do not";
}

TEST_F(TransactionsSteps, AllConditionsMustHold) {
  put("k", "v");
  const TxnCondition good{"k", Of::kValue, {}, 0, "v"}, bad{"k", Of::kValue, {}, 0, "w"};
  TxnCommit transaction{.then = {{Step::What::kPut, "a", "then"}},
                        .otherwise = {{Step::What::kPut, "a", "otherwise"}}};
  EXPECT_TRUE(carry_out(transaction)->held) << "there is none";
  transaction.conditions = {good, good};
  EXPECT_TRUE(carry_out(transaction)->held);
  EXPECT_EQ(value("a"), "then");
  for (const std::vector<TxnCondition>& conditions :
       {std::vector{bad, good}, std::vector{good, bad}}) {
    transaction.conditions = conditions;
    EXPECT_FALSE(carry_out(transaction)->held);
  }
  EXPECT_EQ(value("a"), "otherwise");
}

TEST_F(TransactionsSteps, StepsSeeTheEffectsOfEarlierSteps) {
  put("a", "old");
  put("b", "old");
  observe(10);
  const auto result = carry_out({.then = {{Step::What::kGet, "a"},
                                          {Step::What::kPut, "a", "new"},
                                          {Step::What::kGet, "a"},
                                          {Step::What::kDelete, "b"},
                                          {Step::What::kGet, "b"},
                                          {Step::What::kDelete, "none"}}});
  ASSERT_EQ(result->steps.size(), 6u);
  EXPECT_EQ(text_of(result->steps[0]->value()), "old");
  EXPECT_EQ(result->steps[0]->revision(), 0);
  EXPECT_TRUE(result->steps[1]->done());
  EXPECT_EQ(text_of(result->steps[2]->value()), "new");
  EXPECT_EQ(result->steps[2]->revision(), -1);  // several partitions could not report it
  EXPECT_TRUE(result->steps[3]->done());
  EXPECT_FALSE(result->steps[4]->done());
  EXPECT_FALSE(result->steps[5]->done());
}

TEST_F(TransactionsSteps, AReplayReportsTheBranchButNotTheReads) {
  put("a", "old");
  const Command command = commit_command(id(), "a",
                                         {.conditions = {{"a", Of::kValue, {}, 0, "old"}},
                                          .then = {{Step::What::kPut, "a", "new"}, {.key = "a"}},
                                          .otherwise = {{.key = "a"}}});
  EXPECT_EQ(apply(command).outcome, Outcome::kDone);
  const Reply again = apply(command);
  EXPECT_TRUE(again.replayed);
  Reported result;
  result.body = again.body;
  read_results(result);
  EXPECT_TRUE(result.held) << "the condition holds no more";
  EXPECT_TRUE(result.steps.empty());
}

TEST_F(TransactionsSteps, MoreThanAnAnswerHoldsIsNotRead) {
  std::vector<TxnStep> reads{{Step::What::kPut, "a", "1"}};
  for (int i = 0; i < 5; ++i) {
    const std::string key = "large" + std::to_string(i);
    put(key, std::string(1'000'000, 'x'));
    reads.push_back({.key = key});
  }
  const Reply reply = commit({.then = reads});
  EXPECT_EQ(reply.outcome, Outcome::kUnfit);
  EXPECT_NE(reply.body.find("4 MiB"), std::string::npos) << reply.body;
  EXPECT_FALSE(replica_->get("a")) << "nothing of it is done";
}

// --- what is wrong with one, whatever the state ---

TEST_F(TransactionsTest, ExplainsAnInvalidCommit) {
  const auto error = [&](const TxnCommit& commit) {
    const auto valid = validate(commit_command({.client = 7, .sequence = 1}, "a", commit));
    return valid ? Error(ErrorCode::kOk, "") : valid.error();
  };
  using What = Step::What;
  EXPECT_EQ(error({.writes = {{"a", "1"}, {"b", "1"}}}).code, ErrorCode::kOk);
  EXPECT_EQ(error({.then = {{What::kPut, "a", "1"}, {.key = "a"}, {.key = "a"}}}).code,
            ErrorCode::kOk);
  const std::vector<TxnCommit> twice{
      {.writes = {{"a", "1"}, {"b", "1"}, {"a", std::nullopt}}},
      {.then = {{What::kPut, "a", "1"}, {What::kPut, "a", "2"}}},
      {.then = {{What::kPut, "a", "1"}, {What::kDelete, "a"}}},
      {.otherwise = {{What::kDelete, "a"}, {.key = "b"}, {What::kPut, "a", "1"}}}};
  for (const TxnCommit& commit : twice) {
    EXPECT_EQ(error(commit).code, ErrorCode::kInvalid);
    EXPECT_NE(error(commit).text.find("each key once"), std::string::npos) << error(commit).text;
  }
  const std::vector<TxnCommit> invalid{
      {.writes = {{"", "1"}}},
      {.writes = {{"__kahuna:roster", "1"}}},
      {.writes = {{"__kahuna:~lock:l", "1"}}},
      {.writes = {{"a", "1", {}, kAnyRevision, UINT64_MAX}}},
      {.conditions = {{"__kahuna:roster"}}, .then = {{.key = "a"}}},
      {.conditions = {{"a", Condition::Of(6)}}, .then = {{.key = "a"}}},
      {.conditions = {{"a", Condition::Of::kValue, Condition::Relation(4)}}},
      {.then = {{What(3), "a"}}},
      {.then = {{.key = "__kahuna:roster"}}},
      {.reads = {{"", "", time(1)}}, .writes = {{"a", "1"}}},
      {.reads = {{"no position", "", time(1)}}, .writes = {{"a", "1"}}},
      {.reads = {{position_of("__kahuna:roster"), "", time(1)}}, .writes = {{"a", "1"}}},
      {.reads = {{position_of("b"), position_of("b"), time(1)}}, .writes = {{"a", "1"}}}};
  for (size_t i = 0; i < invalid.size(); ++i)
    EXPECT_EQ(error(invalid[i]).code, ErrorCode::kInvalid) << i << ": " << error(invalid[i]).text;
  TxnCommit many;
  for (int i = 0; i < 4097; ++i) many.writes.push_back({"k" + std::to_string(i), ""});
  EXPECT_EQ(error(many).code, ErrorCode::kTooLarge);
  EXPECT_NE(error(many).text.find("4096"), std::string::npos) << error(many).text;
  many.writes.pop_back();
  EXPECT_EQ(error(many).code, ErrorCode::kOk) << error(many).text;
}

TEST_F(TransactionsTest, RefusesBodiesThatItDoesNotUnderstand) {
  for (const CommandKind kind : {kCommit, kPrepare, kDecide, kResolve, kTxnForget})
    for (const std::string body : {"", "garbage", "\xff\xff\xff\xff\xff\xff\xff\xff"})
      EXPECT_FALSE(
          validate(
              {.kind = kind, .operation = {.client = 7, .sequence = 1}, .key = "a", .body = body})
              .has_value())
          << static_cast<int>(kind) << " " << body;
  for (const CommandKind kind : {kTxnShow, kTxnCheck, kTxnRead})
    EXPECT_FALSE(
        partition::read(machine(), {.kind = kind, .key = "a", .body = "garbage"}).has_value())
        << static_cast<int>(kind);
  EXPECT_FALSE(validate(decide_command(id(), "a", version(1))).has_value())
      << "commit times are issued, and even";
  EXPECT_FALSE(validate(resolve_command({{id(), version(1), {"a"}}})).has_value());
}

}  // namespace
}  // namespace kahuna::partition
