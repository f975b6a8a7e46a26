#include "kahuna/node/replica/applier.h"
#include "tests/node/replica_fixture.h"

namespace kahuna::node {
namespace {

struct ApplierAlone : ReplicaFixture, Applier::Listener {
  ApplierAlone() { take(); }
  bool has_room() const override { return is_room_left; }
  void on_applied(Group&, const raft::Entry& entry, const partition::Reply&,
                  const Applier::Before&) override {
    if (entry.kind == raft::EntryKind::kCommand)
      values += group.state.get("k").value().value().value;
  }
  void on_unsaved(Group&) override {}
  void on_range_in_use() override { ADD_FAILURE(); }
  void on_keys_fetched() override { applier.apply_stalled(); }

  void commit(uint64_t number) {
    ASSERT_TRUE(group.replica.propose(turns.now(), raft::EntryKind::kCommand,
                                      partition::encode(put(number), LogTime())));
    step();
  }
  void take() {
    applier.take(group, committed);
    committed.clear();
    turns.settle();
  }

  bool is_room_left = true;
  std::string values;  // after each command
  StallDetector stalls{turns, Duration::seconds(1), [] {}};
  DiskReads disk_reads{turns.host(), stalls};
  Applier applier{turns.host(), table, options, disk_reads, *this};
};

TEST_F(ApplierAlone, NewEntriesQueueBehindStalledOnes) {
  for (const uint64_t number : {1, 2}) {
    is_room_left = number == 2;
    commit(number);
    take();
  }
  EXPECT_EQ(values, "");
  EXPECT_TRUE(applier.apply_stalled());
  turns.settle();
  EXPECT_EQ(values, "12");
  int finished = 0;
  applier.finish([&](Group&) { ++finished; });
  EXPECT_EQ(finished, 1);
  EXPECT_EQ(group.replica.status().applied, group.replica.status().commit);
}

TEST_F(ApplierAlone, FollowerDefersCommands) {
  turns.advance(options.raft.election_timeout_min);
  commit(1);
  group.replica.resign(turns.now());
  take();
  EXPECT_EQ(values, "");
  turns.advance(options.follower_apply_delay);
  EXPECT_EQ(values, "1");
}

}  // namespace
}  // namespace kahuna::node
