#include "kahuna/node/replica/read_index.h"
#include "tests/node/replica_fixture.h"

namespace kahuna::node {
namespace {

struct ReadIndexAlone : ReplicaFixture {
  static constexpr Timestamp kHorizon{kTimelineBegins.value() + 1024};

  void end_turn() {
    reads.start_round_if_due();
    step([this](const raft::Ready& ready) { reads.on_ready(group, ready); });
    reads.release_reads(group);
  }

  std::vector<Timestamp> prepared;
  ReadIndex reads{turns.host(),
                  table,
                  *this,
                  *engine,
                  options,
                  disk,
                  pace,
                  [this](Group&, Timestamp at, const partition::Query*) -> Result<> {
                    prepared.push_back(at);
                    return {};
                  }};
};

TEST_F(ReadIndexAlone, OnlyALocalReadPassesUnappliedEntries) {
  ASSERT_TRUE(reads.read(group.id, 1));
  ASSERT_TRUE(reads.read_locally(group.id, 2));
  end_turn();
  EXPECT_EQ(outcomes, (Outcomes{{2, std::nullopt}}));
  ASSERT_EQ(group.reads->confirmed.size(), 1U);
  EXPECT_EQ(group.reads->confirmed[0].index, committed.back().index);
}

TEST_F(ReadIndexAlone, RefusesSnapshotsBelowTheHorizon) {
  EXPECT_EQ(reads.read(group.id, 1, kHorizon).error().code, ErrorCode::kUnavailable);
  reads.set_horizon(kHorizon);
  EXPECT_EQ(reads.read(group.id, 1, kTimelineBegins).error().code, ErrorCode::kInvalid);
  EXPECT_TRUE(reads.read(group.id, 1, kHorizon));
  EXPECT_EQ(prepared, std::vector{kHorizon});
}

TEST_F(ReadIndexAlone, StepDownFailsSnapshotsAndUnconfirmedReadsOnly) {
  reads.set_horizon(kHorizon);
  ASSERT_TRUE(reads.read(group.id, 1));
  ASSERT_TRUE(reads.read(group.id, 2, kHorizon));
  end_turn();
  std::optional<bool> is_confirmed;
  reads.confirm(group, [&](bool leads) { is_confirmed = leads; });
  group.replica.resign(turns.now());
  reads.fail_snapshots(group);
  end_turn();
  EXPECT_EQ(outcomes, (Outcomes{{2, ErrorCode::kNotLeader}}));
  EXPECT_EQ(is_confirmed, false);
}

}  // namespace
}  // namespace kahuna::node
