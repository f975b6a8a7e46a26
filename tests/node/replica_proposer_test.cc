#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/node/replica/proposer.h"
#include "tests/node/replica_fixture.h"

namespace kahuna::node {
namespace {

struct ProposerAlone : ReplicaFixture, Proposer::Listener {
  static constexpr Timestamp kIssued{kTimelineBegins.value() + 1024};

  ProposerAlone() { proposer.begin_term(group); }
  Result<> admit(Group&, const partition::Command&) override { return admission; }
  void on_held_refused(Group&, partition::CommandKind, const Error&) override { ADD_FAILURE(); }
  void on_new_versions(Group&) override {}
  void step_down() {
    group.replica.resign(turns.now());
    proposer.fail_writes(group);
    GroupTable::end_term(group);
  }

  Result<> admission;
  Proposer proposer{turns.host(), table, *this, disk, pace, *this};
};

TEST_F(ProposerAlone, HoldsWritesUntilTheTermHasATimestamp) {
  committed.clear();
  for (const Token token : {1, 2}) ASSERT_TRUE(proposer.propose(group, put(token), token));
  step();
  EXPECT_TRUE(committed.empty());
  ASSERT_EQ(timestamp_requests.size(), 1U);
  proposer.on_timestamp(timestamp_requests[0], kIssued);
  step();
  ASSERT_EQ(committed.size(), 2U);
  const auto last = partition::read_command(committed[1].payload.view()).value();
  EXPECT_EQ(last.value, "2");
  EXPECT_GE(last.heard, kIssued);
  EXPECT_TRUE(outcomes.empty()) << "no entry is applied yet";
}

TEST_F(ProposerAlone, StepDownLeavesProposedWritesUnknownAndRefusesHeldOnes) {
  ASSERT_TRUE(proposer.propose(group, put(1), 1));
  proposer.on_timestamp(timestamp_requests.at(0), kIssued);
  step_down();
  EXPECT_EQ(proposer.propose(group, put(2), 2).error().code, ErrorCode::kNotLeader);
  elect();
  proposer.begin_term(group);
  ASSERT_TRUE(proposer.propose(group, put(3), 3));
  proposer.on_timestamp(timestamp_requests.at(0), kIssued);  // of the earlier term
  step_down();
  EXPECT_EQ(outcomes, (Outcomes{{1, ErrorCode::kUnknown}, {3, ErrorCode::kNotLeader}}));
}

TEST_F(ProposerAlone, RefusedWriteGetsNoSecondReply) {
  admission = fail(ErrorCode::kNoSpace, "full");
  EXPECT_EQ(proposer.propose(group, put(1), 1).error().code, ErrorCode::kNoSpace);
  step_down();
  EXPECT_TRUE(outcomes.empty());
}

TEST_F(ProposerAlone, NeverWritesBelowASnapshotThatItHasServed) {
  ASSERT_TRUE(proposer.propose(group, put(1), 1));
  proposer.on_timestamp(timestamp_requests.at(0), kIssued);
  step();
  for (const raft::Entry& entry : committed) ASSERT_TRUE(group.state.apply(entry));
  constexpr Timestamp kSnapshot{kIssued.value() + 1024};
  const auto writes_above = [&](Token token) {
    EXPECT_TRUE(proposer.prepare_snapshot(group, kSnapshot, nullptr));
    EXPECT_TRUE(proposer.propose(group, put(token), token));
    step();
    return partition::read_command(committed.back().payload.view()).value().heard >= kSnapshot;
  };
  EXPECT_TRUE(writes_above(3));
}

// The unapplied entries may hold the store of the last leader.
TEST_F(ProposerAlone, BeginsAnEphemeralStoreOnlyAfterItsLogIsApplied) {
  ASSERT_FALSE(proposer.has_timestamp(group));
  proposer.on_timestamp(timestamp_requests.at(0), kIssued);
  EphemeralMemory memory(size_t{1} << 20);
  EphemeralStores stores(turns.host(), table, options, memory, proposer);
  const auto begins = [&] {
    committed.clear();
    stores.serve({.partition = group.id, .ephemeral = true}, [](const Result<ReadAnswer>&) {});
    step();
    return !committed.empty();
  };
  EXPECT_FALSE(begins());
}

// Otherwise a hand-over could begin, and the first entry would consume the logged store meanwhile.
TEST_F(ProposerAlone, WaitsForTheEntryOfAnEphemeralStoreAlthoughItsRepeatIsRefused) {
  ASSERT_TRUE(proposer.propose(group, put(1), 1));
  proposer.on_timestamp(timestamp_requests.at(0), kIssued);
  step();
  for (const raft::Entry& entry : committed) ASSERT_TRUE(group.state.apply(entry));
  EphemeralMemory memory(size_t{1} << 20);
  EphemeralStores stores(turns.host(), table, options, memory, proposer);
  std::vector<ErrorCode> errors;
  const auto ask = [&] {
    stores.serve({.partition = group.id, .ephemeral = true},
                 [&](const Result<ReadAnswer>& answer) { errors.push_back(answer.error().code); });
  };
  ask();
  turns.advance(options.raft.election_timeout_max * 2);
  admission = fail(ErrorCode::kNoSpace, "full");
  ask();
  EXPECT_EQ(errors, std::vector(2, ErrorCode::kNoSpace));
  EXPECT_TRUE(group.leadership->ephemeral->is_opening());
}

}  // namespace
}  // namespace kahuna::node
