// Transactions that take several entries: intents, decisions and records, and what others make of them.
#include <gtest/gtest.h>

#include <algorithm>

#include "kahuna/partition/state/usage.h"
#include "schemas/keys_generated.h"
#include "tests/partition/txn_fixture.h"

namespace kahuna::partition {
namespace {

// --- intents ---

TEST_F(TransactionsTest, PlainWritesMeetAnIntentBeforeTheirConditionsAreEvaluated) {
  const Command before = set_command("a", "before", ++sequence_);
  apply(before);
  const OperationId other = prepared({"a"});
  const Command conditional = set_command("a", "v", ++sequence_, {.if_absent = true});
  EXPECT_EQ(in_the_way(apply(conditional)), "a");
  EXPECT_EQ(in_the_way(remove("a")), "a");
  EXPECT_TRUE(apply(before).replayed) << "it was executed, whoever writes there now";
  EXPECT_EQ(put("b", "v").outcome, Outcome::kDone);
  apply(decide_command(other, "a", {}));
  EXPECT_EQ(apply(conditional).outcome, Outcome::kNotSet);
  EXPECT_EQ(value("a"), "before");
}

TEST_F(TransactionsTest, ReadsMindIntentsThatMayBeCommittedByTheirTime) {
  put("b/1", "old");
  put("c/1", "old");
  observe(10);
  prepared({"b/1"});
  const std::vector<Query> concerned{{.kind = CommandKind::kGet, .key = "b/1"},
                                     {.kind = CommandKind::kExists, .key = "b/1"},
                                     {.kind = CommandKind::kScan, .key = "b", .limit = 10},
                                     local_query("b/1", {}),
                                     local_query("c/1", {key_read("b/1", kLatest, 0)}),
                                     local_query("c/1", {bucket_read("b", kLatest)})};
  for (Query query : concerned) {
    EXPECT_TRUE(ask(query).blocked_read) << static_cast<int>(query.kind) << " " << query.key;
    if (query.kind == kTxnRead) continue;
    query.at = time(10);  // it can be committed later only
    EXPECT_FALSE(ask(query).blocked_read) << static_cast<int>(query.kind);
    query.at = time(11);
    EXPECT_TRUE(ask(query).blocked_read) << static_cast<int>(query.kind);
  }
  EXPECT_EQ(ask({.kind = CommandKind::kGet, .key = "b/1", .at = time(10)}).record->value, "old");
  EXPECT_FALSE(ask({.kind = CommandKind::kGet, .key = "b/2"}).blocked_read);
  EXPECT_FALSE(ask({.kind = CommandKind::kScan, .key = "c", .limit = 10}).blocked_read);
}

TEST_F(TransactionsTest, UsageAwaitsTheIntentsThatItFindsAndNoLaterOnes) {
  observe(10);
  const OperationId found = prepared({"a"});
  const Answer first =
      ask({.kind = kUsage, .body = encode(UsageQuery{.from = std::string(user_positions())})});
  ASSERT_TRUE(first.blocked_read);
  EXPECT_TRUE(ask(first.blocked_read->query).blocked_read);
  resolve(found, time(20), {"a"});
  observe(20);
  prepared({"b"});
  const Answer repeated = ask(first.blocked_read->query);
  ASSERT_FALSE(repeated.blocked_read);
  EXPECT_EQ(decode_usage_page(repeated.body)->rows.at(0).keys, 1u);
}

TEST_F(TransactionsTest, AnIntentBecomesAVersionOrGoes) {
  put("a", "old");
  put("b", "old");
  const OperationId first = id(), second = id();
  EXPECT_EQ(prepare(first, {"else", {{"a", "1", time(5)}, {"b", std::nullopt, time(5)}}}),
            Verdict::kPrepared);
  EXPECT_EQ(prepare(second, {"else", {{"c", "2", time(5)}}}), Verdict::kPrepared);
  EXPECT_EQ(resolve(second, time(10), {"a"}), Outcome::kDone);
  EXPECT_EQ(intents(), 3u) << "it is another one's";
  EXPECT_EQ(resolve(first, time(10), {"a", "b", "never written"}), Outcome::kDone);
  EXPECT_EQ(resolve(second, {}, {"c"}), Outcome::kDone);
  EXPECT_EQ(replica_->get("a")->version, time(10));
  EXPECT_EQ(value("a"), "1");
  EXPECT_EQ(value("b"), "(none)");
  EXPECT_EQ(value("c"), "(none)");
  EXPECT_EQ(intents(), 0u);
  put("a", "later");
  EXPECT_EQ(resolve(first, time(10), {"a", "b"}), Outcome::kDone) << "again, and nothing changes";
  EXPECT_EQ(value("a"), "later");
}

// P3 of the state machine: several may be resolved by one entry, in any order.
TEST_F(TransactionsTest, VersionsRiseAboveAllResolvedIntents) {
  const OperationId late = id(), early = id();
  prepare(late, {"else", {{"a", "1", time(5)}}});
  prepare(early, {"else", {{"b", "1", time(5)}}});
  apply(resolve_command({{late, time(30), {"a"}}, {early, time(20), {"b"}}}));
  EXPECT_EQ(replica_->get("a")->version, time(30));
  EXPECT_EQ(replica_->get("b")->version, time(20));
  EXPECT_GT(put("a", "2").version, time(30));
}

TEST_F(TransactionsTest, ALatePrepareOfACommittedTransactionIsRefused) {
  const OperationId its = id();
  const TxnPrepare part{"else", {{"a", "1", time(5)}}};
  EXPECT_EQ(prepare(its, part), Verdict::kPrepared);
  EXPECT_EQ(prepare(its, part), Verdict::kPrepared) << "it is still prepared";
  observe(10);
  resolve(its, time(10), {"a"});
  EXPECT_EQ(prepare(its, part), Verdict::kConflict);
  EXPECT_EQ(intents(), 0u);
}

// Of a coordinator that names a time before its Prepare.
TEST_F(TransactionsTest, NoIntentIsResolvedBehindANewerVersion) {
  observe(10);
  put("a", "newer");
  const OperationId its = prepared({"a"});
  resolve(its, time(5), {"a"});
  EXPECT_EQ(value("a"), "newer");
  EXPECT_EQ(intents(), 0u);
}

// After a merge the same partition may be asked for more of a transaction's keys.
TEST_F(TransactionsTest, PreparedMeansThatEachKeyHasItsIntent) {
  const OperationId its = id();
  EXPECT_EQ(prepare(its, {"a", {{"a", "1", time(5)}}, {"a", "b"}}), Verdict::kPrepared);
  EXPECT_EQ(intents(), 1u);
  EXPECT_EQ(prepare(its, {"a", {{"a", "1", time(5)}, {"b", "1", time(5)}}, {"a", "b"}}),
            Verdict::kPrepared);
  EXPECT_EQ(intents(), 2u);
}

TEST_F(TransactionsTest, APrepareLaysAllItsIntentsOrNone) {
  observe(10);
  put("b", "newer");
  EXPECT_EQ(prepare(id(), {"else", {{"a", "1", time(5)}, {"b", "1", time(5)}}}),
            Verdict::kConflict);
  prepared({"c"});
  EXPECT_EQ(prepare(id(), {"else", {{"a", "1", time(15)}, {"c", "1", time(15)}}}),
            Verdict::kBlocked);
  EXPECT_EQ(intents(), 1u);
}

// --- decisions ---

TEST_F(TransactionsTest, AnUnpreparedTransactionIsAlwaysAborted) {
  const OperationId its = id();
  EXPECT_EQ(apply(decide_command(its, "a", time(10))).outcome, Outcome::kNotSet);
  EXPECT_EQ(prepare(its, {"a", {{"a", "1", time(5)}}, {"a"}}), Verdict::kAborted);
  EXPECT_EQ(intents(), 0u);
  EXPECT_EQ(apply(commit_command(its, "a", {.writes = {{"a", "1"}}})).outcome, Outcome::kNotSet);
}

TEST_F(TransactionsTest, TheFirstDecisionCounts) {
  const OperationId committed = prepared({"a"}), aborted = prepared({"b"});
  EXPECT_EQ(apply(decide_command(committed, "a", time(10))).version, time(10));
  EXPECT_EQ(apply(decide_command(committed, "a", {})).outcome, Outcome::kDone);
  EXPECT_EQ(apply(decide_command(committed, "a", time(12))).version, time(10));
  EXPECT_EQ(apply(decide_command(aborted, "b", {})).outcome, Outcome::kNotSet);
  EXPECT_EQ(apply(decide_command(aborted, "b", time(10))).outcome, Outcome::kNotSet);
  EXPECT_EQ(value("a"), "new a");
  EXPECT_EQ(value("b"), "(none)");
  EXPECT_EQ(intents(), 0u) << "those beside the anchor are settled with the decision";
}

// A client that got no reply sends its operation again, and another node carries it out as well.
TEST_F(TransactionsTest, OfAllRunsOfAnOperationOneCounts) {
  const OperationId requested = id(), first = prepared({"a"});
  EXPECT_EQ(apply(decide_command(first, "a", time(10), "note", requested)).version, time(10));
  observe(20);
  put("b", "newer");
  const OperationId second = prepared({"a", "b"});
  const Reply reported = apply(decide_command(second, "a", time(30), "another note", requested));
  EXPECT_EQ(reported.outcome, Outcome::kDone);
  EXPECT_EQ(reported.version, time(10));
  EXPECT_EQ(reported.body, "note");
  EXPECT_TRUE(reported.replayed);
  EXPECT_EQ(value("a") + value("b"), "new anewer");
  EXPECT_EQ(intents(), 0u);
  EXPECT_EQ(apply(commit_command(requested, "a", {.writes = {{"a", "again"}}})).version, time(10))
      << "in one entry it is the same operation";
}

TEST_F(TransactionsTest, ARunThatOthersHaveAbortedEndsItsOperation) {
  const OperationId requested = id(), run = prepared({"a"});
  EXPECT_EQ(apply(decide_command(run, "a", {})).outcome, Outcome::kNotSet);
  EXPECT_EQ(apply(decide_command(run, "a", time(10), {}, requested)).outcome, Outcome::kNotSet);
  const OperationId later = prepared({"a"});
  EXPECT_EQ(apply(decide_command(later, "a", time(20), {}, requested)).outcome, Outcome::kNotSet)
      << "its client was told that it is not committed";
  EXPECT_EQ(value("a"), "(none)");
  EXPECT_EQ(intents(), 0u);
}

TEST_F(TransactionsTest, AnUndecidedRecordIsNotForgotten) {
  const OperationId its = prepared({"a"});
  apply(forget_command(its, "a"));
  EXPECT_EQ(machine().transactions().records().size(), 1u);
  apply(decide_command(its, "a", {}));
  apply(forget_command(its, "a"));
  EXPECT_TRUE(machine().transactions().empty());
}

TEST_F(TransactionsTest, TheAnchorReportsTheTransactionsState) {
  struct Seen {
    Verdict verdict;
    Timestamp commit;
    size_t keys;
    bool operator==(const Seen&) const = default;
  };
  const auto show = [&](const OperationId& id) {
    const Answer answer = ask(show_query(id, "a"));
    const auto shown = Body<txn::Shown>::read(answer.body);
    return Seen{Verdict((*shown)->verdict()), Timestamp((*shown)->commit()),
                (*shown)->keys() ? (*shown)->keys()->size() : 0};
  };
  EXPECT_EQ(show(id()), (Seen{Verdict::kUndecided, {}, 0}));
  const OperationId its = prepared({"a", "b"}), aborted = prepared({"c"});
  EXPECT_EQ(show(its), (Seen{Verdict::kUndecided, {}, 2}));
  apply(decide_command(its, "a", time(10)));
  apply(decide_command(aborted, "c", {}));
  EXPECT_EQ(show(its), (Seen{Verdict::kCommitted, time(10), 2}));
  EXPECT_EQ(show(aborted), (Seen{Verdict::kAborted, {}, 1}));
  apply(forget_command(its, "a"));
  EXPECT_EQ(show(its), (Seen{Verdict::kCommitted, time(10), 0}));
}

// --- checks of what was read ---

TEST_F(TransactionsTest, ACheckValidatesReadsAtATimestamp) {
  observe(10);
  put("x", "1");
  put("b/1", "1");
  const OperationId its = id();
  const auto holds = [&](const TxnRead& read, Timestamp at) {
    const Answer answer = ask(check_query(its, {read}, at));
    const auto checked = Body<txn::Checked>::read(answer.body);
    return checked && (*checked)->holds();
  };
  EXPECT_TRUE(holds(key_read("x", time(11)), time(20)));
  EXPECT_FALSE(holds(key_read("x", time(10)), time(20)));
  EXPECT_TRUE(holds(key_read("x", time(9)), time(10))) << "it was written later";
  EXPECT_TRUE(holds(key_read("never written", time(1)), time(20)));
  EXPECT_TRUE(holds(bucket_read("b", time(11)), time(20)));
  EXPECT_FALSE(holds(bucket_read("b", time(10)), time(20)));
  EXPECT_TRUE(holds(key_read("x", time(11), 0), time(20)));
  EXPECT_FALSE(holds(key_read("x", time(11), 1), time(20)));
}

TEST_F(TransactionsTest, ACheckPassesOverItsOwnIntentsAndMeetsThoseOfOthers) {
  observe(10);
  const OperationId its = prepared({"b/1"});
  const std::vector<TxnRead> reads{bucket_read("b", time(5))};
  EXPECT_FALSE(ask(check_query(its, reads, time(20))).blocked_read);
  EXPECT_TRUE(ask(check_query(id(), reads, time(20))).blocked_read);
  EXPECT_FALSE(ask(check_query(id(), reads, time(10))).blocked_read)
      << "that one is committed later, if at all";
}

TEST_F(TransactionsTest, ACheckOfAnotherPartitionsKeysIsRefused) {
  const Descriptor part = founding_descriptors(4)[2];
  start({}, part);
  for (const TxnRead& read :
       {key_read(key_in(part, false), time(1)), TxnRead{part.start, part.end + "x", time(1)}}) {
    const auto answer = partition::read(machine(), check_query(id(), {read}, time(20)));
    ASSERT_FALSE(answer.has_value());
    EXPECT_EQ(answer.error().code, ErrorCode::kWrongPartition);
  }
}

TEST_F(TransactionsTest, ASinglePartitionReadAnswersWhileEarlierReadsHold) {
  put("b/1", "1");
  put("b/2", "2");
  const std::vector<TxnRead> earlier{key_read("b/1", kLatest, 0), key_read("b/9", kLatest, -1)};
  const auto is_overtaken = [&] { return !ask(local_query("b/2", earlier)).body.empty(); };
  EXPECT_EQ(ask(local_query("b/2", earlier)).record->value, "2");
  EXPECT_FALSE(ask(local_query("b/2", earlier, /*checks_only=*/true)).record);
  put("b/9", "v");
  EXPECT_TRUE(is_overtaken());
  remove("b/9");
  EXPECT_FALSE(is_overtaken());
  put("b/1", "1");
  EXPECT_TRUE(is_overtaken());
}

// --- expiry ---

class TransactionsExpiry : public TransactionsTest {
 protected:
  void put_for(const std::string& key, uint64_t ttl_ms, uint64_t now) {
    Command command = set_command(key, "v", ++sequence_);
    command.kind = kPut;
    command.body = make_body([&](auto& builder) { return keys::CreatePut(builder, ttl_ms); });
    apply(command, now);
  }
  void expire(const std::string& key, uint64_t now) {
    apply({.kind = kExpire, .body = expiry_of({position_of(key)})}, now);
  }
};

TEST_F(TransactionsExpiry, PassesOverKeysWithAnIntentAndComesBack) {
  put_for("a", 100, 1000);
  const OperationId other = prepared({"a"});
  expire("a", 2000);
  EXPECT_EQ(value("a"), "v");
  apply(decide_command(other, "a", {}), 2000);
  const auto& changed = machine().changed();
  ASSERT_EQ(changed.size(), 1u) << "the leader learns that its time is over";
  EXPECT_EQ(changed[0].position, position_of("a"));
  EXPECT_EQ(changed[0].deadline, LogTime(1100));
  expire("a", 2000);
  EXPECT_EQ(value("a"), "(none)");
}

TEST_F(TransactionsExpiry, ComesBackAfterACommitThatKeepsTheDeadline) {
  put_for("a", 100, 1000);
  const OperationId other = id();
  ASSERT_EQ(
      prepare(other,
              {"else", {{.key = "a", .value = "new", .at = time(5), .keeps = Keeps::kExpiry}}}),
      Verdict::kPrepared);
  expire("a", 2000);
  apply(resolve_command({{other, time(10), {"a"}}}), 2000);
  const auto& last = machine().changed().back();
  EXPECT_EQ(last.deadline, LogTime(1100));
  EXPECT_NE(last.before, last.deadline) << "the leader schedules only a deadline that has changed";
}

TEST_F(TransactionsExpiry, CountsFromTheEntryThatWritesTheKey) {
  apply(commit_command(id(), "a", {.writes = {{"a", "1", {}, kAnyRevision, 100}}}), 1000);
  const OperationId other = id();
  apply(prepare_command(other, {"else", {{"b", "1", time(5), kAnyRevision, 100}}}), 1000);
  expire("a", 1100);
  EXPECT_EQ(value("a"), "1");
  expire("a", 1101);
  EXPECT_EQ(value("a"), "(none)");
  apply(resolve_command({{other, time(10), {"b"}}}), 5000);
  expire("b", 5100);
  EXPECT_EQ(value("b"), "1");
  expire("b", 5101);
  EXPECT_EQ(value("b"), "(none)");
}

// Of a key that was forgotten there is no version left that a later one could be compared with.
TEST_F(TransactionsExpiry, AReadOfAKeyThatWasForgottenSinceIsRefused) {
  observe(10);
  put("x", "1");
  observe(20);
  remove("x");
  const uint64_t later = 1001 + Limits().forget_after_ms;
  apply({.kind = kExpire, .body = expiry_of({position_of("x")}, time(30))}, later);
  ASSERT_EQ(machine().purged(), version(20));
  EXPECT_EQ(commit({.reads = {key_read("x", time(15))}, .writes = {{"a", "1"}}}).outcome,
            Outcome::kNotSet);
  EXPECT_EQ(prepare(id(), {"else", {{"x", "2", time(15)}}}), Verdict::kConflict);
  EXPECT_EQ(commit({.writes = {{"x", "2", time(15)}}}).outcome, Outcome::kNotSet);
  EXPECT_EQ(commit({.writes = {{"x", "2", time(25)}}}).outcome, Outcome::kDone);
}

// --- restarts ---

TEST_F(TransactionsTest, IntentsAndRecordsSurviveARestart) {
  const auto rows = [&](engine::RowKind kind) {
    const auto all = replica_->rows();
    return std::count_if(all.begin(), all.end(),
                         [&](const auto& row) { return row.first[0] == static_cast<char>(kind); });
  };
  put("a", "old");
  const OperationId first = prepared({"a", "b", "c/1"}, time(3)), second = prepared({"d"}),
                    elsewhere = id();
  prepare(elsewhere, {"far away", {{"e", std::nullopt, time(5), kAnyRevision, 7}}});
  apply(decide_command(second, "d", time(10)));
  replica_->write();
  EXPECT_EQ(rows(engine::RowKind::kIntent), 4);
  EXPECT_EQ(rows(engine::RowKind::kTransaction), 2);
  const Hash128 before = replica_->digest();
  replica_->reopen();
  EXPECT_EQ(replica_->digest(), before);
  const Transactions& transactions = machine().transactions();
  ASSERT_TRUE(transactions.find(position_of("e")));
  EXPECT_EQ(transactions.find(position_of("e"))->anchor, "far away");
  EXPECT_TRUE(transactions.find(position_of("e"))->deletes);
  ASSERT_TRUE(transactions.record(name_of(first)));
  EXPECT_EQ(transactions.record(name_of(first))->keys, (std::vector<std::string>{"a", "b", "c/1"}));
  EXPECT_EQ(transactions.record(name_of(first))->age, time(3));
  EXPECT_EQ(in_the_way(put("c/1", "v")), "c/1");

  EXPECT_EQ(apply(decide_command(first, "a", time(20))).outcome, Outcome::kDone);
  EXPECT_EQ(value("a"), "new a");
  resolve(elsewhere, {}, {"e"});
  apply(forget_command(first, "a"));
  apply(forget_command(second, "d"));
  replica_->write();
  EXPECT_EQ(rows(engine::RowKind::kIntent), 0);
  EXPECT_EQ(rows(engine::RowKind::kTransaction), 0);
  replica_->reopen();
  EXPECT_TRUE(machine().transactions().empty());
  EXPECT_EQ(value("c/1"), "new c/1");
}

// Written and resolved between two saves, an intent leaves no trace.
TEST_F(TransactionsTest, AnIntentResolvedBeforeASaveLeavesNoRow) {
  const OperationId its = prepared({"a"});
  apply(decide_command(its, "a", time(10)));
  apply(forget_command(its, "a"));
  replica_->write();
  for (const auto& [row, value] : replica_->rows()) {
    EXPECT_NE(row[0], static_cast<char>(engine::RowKind::kIntent));
    EXPECT_NE(row[0], static_cast<char>(engine::RowKind::kTransaction));
  }
  replica_->reopen();
  EXPECT_EQ(value("a"), "new a");
  EXPECT_TRUE(apply(decide_command(its, "a", {})).replayed);
}

}  // namespace
}  // namespace kahuna::partition
