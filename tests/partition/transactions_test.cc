// Transactions that one entry commits (kahuna/partition/commands/transactions.cc).
#include "kahuna/partition/indexes/transactions.h"

#include "tests/partition/txn_fixture.h"

namespace kahuna::partition {
namespace {

// --- commit ---

TEST_F(TransactionsTest, ACommitWritesEverythingAtOneVersion) {
  put("c", "old");
  observe(5);
  const Reply reply =
      commit({.writes = {{"a", "1"}, {"b", "2"}, {"c", std::nullopt}, {"d", std::nullopt}}});
  EXPECT_EQ(reply.outcome, Outcome::kDone);
  EXPECT_EQ(reply.version, version(5));
  EXPECT_EQ(replica_->get("a")->version, version(5));
  EXPECT_EQ(replica_->get("b")->version, version(5));
  EXPECT_EQ(value("b"), "2");
  EXPECT_FALSE(replica_->get("c"));
  EXPECT_EQ(put("d", "v").revision, Revision(0)) << "its deletion deleted nothing";
}

TEST_F(TransactionsTest, ACommitIsRefusedWhenItsReadsWereOverwritten) {
  observe(10);
  put("x", "1");
  EXPECT_EQ(commit({.reads = {key_read("x", time(10))}, .writes = {{"a", "1"}}}).outcome,
            Outcome::kNotSet);
  EXPECT_FALSE(replica_->get("a"));
  EXPECT_EQ(commit({.reads = {key_read("x", time(11))}, .writes = {{"a", "1"}}}).outcome,
            Outcome::kDone);
  observe(20);
  remove("x");
  EXPECT_EQ(commit({.reads = {key_read("x", time(20))}, .writes = {{"a", "2"}}}).outcome,
            Outcome::kNotSet)
      << "a deletion is a write";
  EXPECT_EQ(value("a"), "1");
}

TEST_F(TransactionsTest, ConflictNamesItsKey) {
  observe(10);
  put("x", "1");
  EXPECT_EQ(conflict_in(commit({.reads = {key_read("x", time(10))}, .writes = {{"a", "1"}}}).body),
            "x");
  EXPECT_EQ(conflict_in(apply(prepare_command(id(), {"a", {{"x", "2", time(10)}}})).body), "x");
}

TEST_F(TransactionsTest, RepeatedWritesKeepTheirRevisionsInCommitsAndIntents) {
  const auto at_level_10 = [&](Command command) {
    command.heard = observed_;
    const Outcome outcome = replica_->stage(command, LogTime(1000), kQueueLevel).outcome;
    replica_->write();
    replica_->reopen();
    return outcome;
  };
  const std::vector<TxnWrite> writes{{"a", "1", time(5)},
                                     {.key = "a", .at = time(5), .follows = true},
                                     {.key = "a", .value = "3", .at = time(5), .follows = true}};
  EXPECT_EQ(commit({.writes = writes}).outcome, Outcome::kRefused) << "as older members do";
  const OperationId old = prepared({"b"}), its = id();
  EXPECT_EQ(at_level_10(commit_command(id(), "a", {.writes = writes})), Outcome::kDone);
  EXPECT_EQ(at_level_10(prepare_command(its, {"a", writes, {"a"}})), Outcome::kDone);
  observe(6);
  at_level_10(resolve_command({{its, time(6), {"a"}}, {old, time(6), {"b"}}}));
  EXPECT_EQ(value("b"), "new b") << "an intent of the earlier format";
  std::string history;
  const auto versions = machine().history("a", Revision(99), 99).value();
  for (const Version& each : versions)
    history += std::to_string(each.record.revision.value()) + "=" + each.record.value + " ";
  EXPECT_EQ(history, "5=3 4= 3=1 2=3 1= 0=1 ");
}

TEST_F(TransactionsTest, TheFirstToCommitWins) {
  observe(10);
  put("x", "1");
  EXPECT_EQ(commit({.writes = {{"a", "1"}, {"x", "2", time(10)}}}).outcome, Outcome::kNotSet);
  EXPECT_FALSE(replica_->get("a")) << "all of it, or nothing";
  EXPECT_EQ(commit({.writes = {{"x", "2", time(11)}}}).outcome, Outcome::kDone);
  EXPECT_EQ(commit({.writes = {{"x", "3"}}}).outcome, Outcome::kDone) << "it has read nothing";
}

// In one bucket transactions go by revisions, and ask no clock.
TEST_F(TransactionsTest, ARevisionThatWasReadMustStillBeThere) {
  const auto read = [&](int64_t revision) {
    return commit({.reads = {key_read("x", kLatest, revision)}, .writes = {{"a", "1"}}}).outcome;
  };
  EXPECT_EQ(read(-1), Outcome::kDone);
  EXPECT_EQ(read(0), Outcome::kNotSet);
  put("x", "1");
  EXPECT_EQ(read(-1), Outcome::kNotSet);
  EXPECT_EQ(read(0), Outcome::kDone);
  remove("x");
  EXPECT_EQ(read(-1), Outcome::kDone);
  EXPECT_EQ(read(1), Outcome::kNotSet) << "that of its deletion is no revision that can be read";
  EXPECT_EQ(commit({.writes = {{"x", "2", kLatest, 0}}}).outcome, Outcome::kNotSet);
  EXPECT_EQ(commit({.writes = {{"x", "2", kLatest, -1}}}).outcome, Outcome::kDone);
}

TEST_F(TransactionsTest, ARangeThatWasReadHasNoPhantoms) {
  observe(10);
  put("b/1", "v");
  put("b/3", "v");
  observe(20);
  const auto rest_on_bucket = [&] {
    return commit({.reads = {bucket_read("b", time(20))}, .writes = {{"a", "1"}}}).outcome;
  };
  put("b/deeper/1", "v");
  put("b", "v");
  put("c/2", "v");
  EXPECT_EQ(rest_on_bucket(), Outcome::kDone);
  put("b/2", "v");
  EXPECT_EQ(rest_on_bucket(), Outcome::kNotSet);
}

TEST_F(TransactionsTest, AKeyThatGoesFromARangeCountsLikeANewOne) {
  observe(10);
  put("b/1", "v");
  observe(20);
  remove("b/1");
  EXPECT_EQ(commit({.reads = {bucket_read("b", time(20))}, .writes = {{"a", "1"}}}).outcome,
            Outcome::kNotSet);
  EXPECT_EQ(commit({.reads = {bucket_read("b", time(21))}, .writes = {{"a", "1"}}}).outcome,
            Outcome::kDone);
}

TEST_F(TransactionsTest, ASumStandsForTheKeysOfARangeAndTheirRevisions) {
  put("b/1", "v");
  put("b/2", "v");
  put("b/2", "w");
  TxnRead read = bucket_read("b", kLatest);
  read.sum = add_to_sum(add_to_sum(0, "b/1", 0), "b/2", 1);
  const auto rests_on_it = [&] {
    return commit({.reads = {read}, .writes = {{"a", "1"}}}).outcome;
  };
  EXPECT_EQ(rests_on_it(), Outcome::kDone);
  put("b/3", "v");
  EXPECT_EQ(rests_on_it(), Outcome::kNotSet);
  remove("b/3");
  EXPECT_EQ(rests_on_it(), Outcome::kDone) << "what it has read is there again";
  put("b/1", "v");
  EXPECT_EQ(rests_on_it(), Outcome::kNotSet);
}

// Every replica would look at all of them while it applies the entry: a coordinator does it instead.
TEST_F(TransactionsTest, ACommitThatRestsOnVeryManyKeysIsLeftToACoordinator) {
  for (int i = 0; i < 4200; ++i) put("b/" + std::to_string(i), "v");
  observe(10);
  const OperationId its = id();
  const auto attempt = [&](const TxnRead& read) {
    return apply(commit_command(its, "a", {.reads = {read}, .writes = {{"a", "1"}}}));
  };
  const Reply reply = attempt(bucket_read("b", time(10)));
  EXPECT_EQ(reply.outcome, Outcome::kBlocked);
  EXPECT_TRUE(reply.body.empty()) << "nobody is in its way";
  EXPECT_EQ(attempt(key_read("b/1", time(10))).outcome, Outcome::kDone) << "it was remembered";
}

// --- the order of the checks: the first failure is the answer ---

TEST_F(TransactionsTest, KeysOfOtherPartitionsComeFirst) {
  const Descriptor part = founding_descriptors(4)[2];
  start({}, part);
  const std::string here = key_in(part, true), there = key_in(part, false);
  const OperationId its = id();
  EXPECT_EQ(apply(commit_command(its, here, {.writes = {{here, "1"}}})).outcome, Outcome::kDone);
  const std::vector<TxnCommit> all{
      {.writes = {{here, "2"}, {there, "2"}}},
      {.reads = {key_read(there, time(1))}, .writes = {{here, "2"}}},
      {.conditions = {{there}}, .then = {{.key = here}}},
      {.then = {{.key = here}}, .otherwise = {{Step::What::kPut, there}}},
      {.reads = {{part.start, part.end + "x", time(1)}}, .writes = {{here, "2"}}}};
  for (const TxnCommit& commit : all)
    EXPECT_EQ(apply(commit_command(its, here, commit)).outcome, Outcome::kOutOfRange);
  EXPECT_EQ(apply(prepare_command(its, {here, {{there, "2", time(1)}}, {here, there}})).outcome,
            Outcome::kOutOfRange);
  EXPECT_EQ(resolve(its, {}, {here, there}), Outcome::kOutOfRange);
  EXPECT_EQ(value(here), "1");
}

TEST_F(TransactionsTest, AKnownOutcomeComesBeforeIntentsAndVersions) {
  const Command command = commit_command(
      id(), "a", {.reads = {key_read("x", time(1))}, .writes = {{"a", "1", time(1)}}});
  const Reply first = apply(command);
  EXPECT_EQ(first.outcome, Outcome::kDone);
  observe(10);
  put("x", "newer");
  prepared({"a"});
  const Reply again = apply(command);
  EXPECT_EQ(again.outcome, Outcome::kDone);
  EXPECT_EQ(again.version, first.version);
  EXPECT_TRUE(again.replayed);
}

TEST_F(TransactionsTest, TooOldComesBeforeIntents) {
  start({.operation_records_max = 1});
  const OperationId old = id();
  put("1", "v");
  put("2", "v");
  prepared({"a"});
  EXPECT_EQ(apply(commit_command(old, "a", {.writes = {{"a", "1"}}})).outcome, Outcome::kTooOld);
}

TEST_F(TransactionsTest, IntentsComeBeforeVersions) {
  put("a", "old");
  observe(10);
  put("x", "newer");
  const OperationId other = prepared({"a", "y"}, time(3));
  const Command command = commit_command(
      id(), "a", {.reads = {key_read("x", time(1))}, .writes = {{"a", "1", time(1)}}});
  const Reply reply = apply(command);
  EXPECT_EQ(reply.outcome, Outcome::kBlocked);
  const auto intent = Body<txn::Intent>::read(reply.body);
  ASSERT_TRUE(intent.has_value());
  EXPECT_EQ(text_of((*intent)->key()), "a");
  EXPECT_EQ(text_of((*intent)->anchor()), "a");
  EXPECT_EQ((*intent)->id()->sequence(), other.sequence);
  EXPECT_EQ((*intent)->age(), time(3).value());
  EXPECT_EQ(text_of((*intent)->value()), "") << "what it will write is nobody's business yet";
  apply(decide_command(other, "a", {}));
  EXPECT_EQ(apply(command).outcome, Outcome::kNotSet) << "that it was refused was remembered";
}

TEST_F(TransactionsTest, AnIntentInARangeIsInTheWay) {
  const OperationId other = prepared({"b/2"});
  const TxnCommit rests_on_bucket{.reads = {bucket_read("b", time(5))}, .writes = {{"a", "1"}}};
  EXPECT_EQ(in_the_way(commit(rests_on_bucket)), "b/2");
  apply(decide_command(other, "b/2", {}));
  EXPECT_EQ(commit(rests_on_bucket).outcome, Outcome::kDone);
}

// --- exactly once ---

TEST_F(TransactionsTest, TheSameCommitTakesEffectOnce) {
  const Command command = commit_command(id(), "a", {.writes = {{"a", "1"}}});
  const Reply first = apply(command);
  put("a", "2");
  const Reply again = apply(command);
  EXPECT_TRUE(again.replayed);
  EXPECT_EQ(again.outcome, Outcome::kDone);
  EXPECT_EQ(again.version, first.version);
  EXPECT_EQ(value("a"), "2");
}

TEST_F(TransactionsTest, ARefusalIsFinal) {
  observe(10);
  put("x", "1");
  const OperationId its = id();
  apply(commit_command(its, "a", {.reads = {key_read("x", time(1))}, .writes = {{"a", "1"}}}));
  const Reply again = apply(commit_command(its, "a", {.writes = {{"a", "1"}}}));
  EXPECT_EQ(again.outcome, Outcome::kNotSet);
  EXPECT_TRUE(again.replayed);
  EXPECT_EQ(prepare(its, {"a", {{"a", "1", time(20)}}, {"a"}}), Verdict::kAborted);
  EXPECT_EQ(apply(decide_command(its, "a", time(20))).outcome, Outcome::kNotSet);
}

TEST_F(TransactionsTest, ACommitBelowTheFloorIsTooOld) {
  start({.operation_records_max = 2});
  const Command command = commit_command(id(), "a", {.writes = {{"a", "1"}}});
  EXPECT_EQ(apply(command).outcome, Outcome::kDone);
  for (int i = 0; i < 3; ++i) put("x", "v");
  put("a", "2");
  EXPECT_EQ(apply(command).outcome, Outcome::kTooOld);
  EXPECT_EQ(prepare(command.operation, {"a", {{"a", "1", time(99)}}, {"a"}}), Verdict::kUndecided);
  EXPECT_EQ(intents(), 0u);
  EXPECT_EQ(apply(decide_command(command.operation, "a", time(99))).outcome, Outcome::kTooOld);
  EXPECT_EQ(value("a"), "2");
}

// Both may be given the same time, when they asked for it together.
TEST_F(TransactionsTest, OneOfTwoRunsCountsAndIsReported) {
  const OperationId requested = id(), first = prepared({"a", "b"}), second = prepared({"c"});
  const Reply counts = apply(decide_command(first, "a", time(10), {}, requested));
  const Reply does_not = apply(decide_command(second, "c", time(10), {}, requested));
  EXPECT_EQ(counts.revision, kThisRun);
  EXPECT_EQ(does_not.outcome, Outcome::kDone);
  EXPECT_EQ(does_not.version, counts.version);
  EXPECT_NE(does_not.revision, kThisRun);
  EXPECT_EQ(apply(decide_command(first, "a", time(10), {}, requested)).revision, kThisRun);
  EXPECT_EQ(value("b"), "new b");
  EXPECT_EQ(value("c"), "(none)");
  EXPECT_EQ(intents(), 0u);
}

TEST_F(TransactionsTest, ADecisionOutlivesItsRecord) {
  const OperationId its = prepared({"a", "b"});
  EXPECT_EQ(apply(decide_command(its, "a", time(10), "a note")).outcome, Outcome::kDone);
  apply(forget_command(its, "a"));
  EXPECT_TRUE(machine().transactions().empty());
  const Reply decided = apply(decide_command(its, "a", {}));
  EXPECT_EQ(decided.outcome, Outcome::kDone);
  EXPECT_EQ(decided.version, time(10));
  EXPECT_EQ(decided.body, "a note");
  const Reply committed = apply(commit_command(its, "a", {.writes = {{"a", "again"}}}));
  EXPECT_EQ(committed.outcome, Outcome::kDone);
  EXPECT_EQ(committed.version, time(10));
  EXPECT_EQ(prepare(its, {"a", {{"a", "again", time(20)}}, {"a", "b"}}), Verdict::kCommitted);
  EXPECT_EQ(value("a"), "new a");
  EXPECT_EQ(intents(), 0u);
}

}  // namespace
}  // namespace kahuna::partition
