// Crashes and races of a split, and of replicas that come and go.
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

void lose_power_everywhere(Stage& s) {
  for (size_t node = 0; node < s.nodes(); ++node) s.crash(node);
  for (size_t node = 0; node < s.nodes(); ++node) s.start(node);
}

void power_fails_before_the_flush(Stage& s) {
  int round = 0;
  s.repeat_until_hit("child_is_opened_again", 4, [&] {
    const uint64_t child = s.split("b0/k" + std::to_string(++round));
    s.until("the child commits entries",
            [&] { return s.life(child).applied.value() > s.life(child).base().value() + 2; });
    lose_power_everywhere(s);
    s.settle_partitions();
  });
  s.writes_go_on("both sides serve");
}

// The parent's leader waits and no client writes, so no later entry takes the commit of the split
// into the journal of node 0.
void parent_leaves_after_a_crashed_split(Stage& s) {
  s.write({"b0/k1", "b0/k3"});
  s.lead_all(1);
  s.hold(kReshapeWaits, 1);
  const uint64_t child = s.split("b0/k2");
  s.until("node 0 commits an entry of the child",
          [&] { return s.commit(0, child) > s.life(child).base().value(); });
  s.crash(0);
  s.hold(kReshapeWaits, 1, false);
  s.run(Duration::seconds(5));  // a child that meta records later inherits the factor of this move
  s.place(1, {1, 2});
  s.write({"b0/k3"});
  s.hold(kReshapeWaits, 0);
  s.start(0);
  s.until("node 0 runs again", [&] { return s.hosts(0); });
  s.prove("the crash has taken the child's state", !s.state(0, child));
  s.run(Duration::seconds(3));  // node 0 learns that the parent does without it
  s.hold(kReshapeWaits, 0, false);
  s.must("node 0 applies the split again", [&] { return s.moments(Moment::kSplit, 0) == 2; });
}

void leader_stalls_before_the_split(Stage& s) {
  const size_t old = s.settle();
  s.hold(kReshapeWaits, old);
  const uint64_t child = s.split("b0/k1");
  s.must("the child elects a leader", [&] { return s.leader_but(old, child).has_value(); });
  s.run(Duration::seconds(5));
  s.prove("the parent's leader has not applied the split", s.moments(Moment::kSplit, old) == 0);
  s.hold(kReshapeWaits, old, false);
  s.writes_go_on("both sides serve");
}

void splits_part_transactions(Stage& s) {
  s.repeat_until_hit(
      "partition_splits_with_intents", 120,
      [&] {
        s.send_command("split " + s.busy_key());
        s.run(Duration::millis(200));
      },
      5 * s.nodes());
  lose_power_everywhere(s);
  s.writes_go_on("transactions go on");
}

void replica_lags_before_the_split(Stage& s) {
  const size_t late = s.others(s.settle()).front();
  s.hold(kReshapeWaits, late);
  const uint64_t child = s.split("b0/k2");
  s.until("the child's state is offered to it",
          [&] { return s.probe("range_is_held_by_another_replica") > 0; });
  s.writes_go_on("both sides serve");
  s.must("the late node has no state of the child", !s.state(late, child));
  s.hold(kReshapeWaits, late, false);
}

// The child leaves the late node, so no state of the child replaces the old rows there.
void replica_skips_the_split(Stage& s) {
  s.place(1, {0, 1, 2});
  s.run(Duration::seconds(2));
  const uint64_t had = s.last(0);
  s.crash(0);
  const uint64_t child = s.split("b0/k3");
  s.place(child, {1, 2, 3});
  s.until("the parent's logs begin behind the split", [&] {
    return std::min(s.status(1).base.index, s.status(2).base.index) > s.life(child).base();
  });
  s.start(0);
  s.must("the late node gets a state", [&] { return s.state(0, 1) && s.last(0) > had; });
  s.settle_partitions();
  s.prove("the late node never applied the split", s.moments(Moment::kSplit, 0) == 0);
}

void retries_reach_the_child(Stage& s) {
  for (const char* key : {"b0/k1", "b0/k2", "b0/k3"}) {
    s.settle_partitions();
    s.withhold_answers();
    s.run(Duration::millis(200));
    s.split(key);
    s.run(Duration::seconds(2));
    s.heal();
    s.writes_go_on("both sides serve");
  }
}

void ephemeral_keys_outlive_splits(Stage& s) {
  s.run(Duration::millis(500));
  lose_power_everywhere(s);
  s.until("the first ephemeral store is counted as lost",
          [&] { return s.state(0, 1) && s.state(0, 1)->ephemeral_losses() > 0; });
  for (const char* key : {"record0-0/a", "record1-2/c"}) {
    const uint64_t parent = s.owner(key);
    s.run(Duration::seconds(1));
    const size_t leader = s.settle(parent);
    if (!s.going()) return;
    const uint64_t losses = s.state(leader, parent)->ephemeral_losses();
    const uint64_t child = s.split(key);
    s.settle_partitions();
    s.run(Duration::seconds(1));
    for (const uint64_t group : {parent, child})
      s.must("the split loses no ephemeral store",
             s.state(leader, group) && s.state(leader, group)->ephemeral_losses() == losses);
  }
}

void power_fails_while_a_replica_comes(Stage& s) {
  s.place(1, {0, 1, 2});
  const uint64_t child = s.split("b0/k2");
  s.settle_partitions();
  const uint64_t begun = s.probe("snapshot_install_restarts");
  s.wish_until("move " + std::to_string(child) + " n2,n3,n4",
               [&] { return s.probe("snapshot_install_restarts") > begun; });
  s.run(Duration::micros(int64_t{1} << s.random().below(16)));
  s.crash(3);
  s.start(3);
  s.place(child, {1, 2, 3});
}

void power_fails_while_a_replica_goes(Stage& s) {
  s.run(Duration::seconds(1));
  s.wish_until("move 1 n2,n3,n4", [&] { return s.moments(Moment::kVacate, 0) > 0; });
  s.crash(0);
  s.start(0);
  s.must("the replica is vacated again", [&] { return s.moments(Moment::kVacate, 0) > 1; });
  s.run(Duration::seconds(3));  // the vacancy is flushed
  s.crash(0);
  s.start(0);
  s.settle_partitions();
  s.place(1, {0, 1, 2});
  s.writes_go_on("the partition serves with the replica that came back");
}

void move_waits_for_the_new_replica(Stage& s) {
  s.place(1, {0, 1, 2});
  s.settle_partitions();
  for (size_t node = 0; node < 3; ++node) s.hold("snapshot_part_is_lost", node);
  s.wish_until("move 1 n2,n3,n4", [&] { return s.life(1).members.contains({s.member(3), 1}); });
  s.run(Duration::seconds(3));
  s.must("the old replica stays", s.state(0, 1) != nullptr);
  for (size_t node = 0; node < 3; ++node) s.hold("snapshot_part_is_lost", node, false);
  s.place(1, {1, 2, 3});
}

void factor_falls_and_a_node_drains(Stage& s) {
  const auto all_have_three = [&](NodeId without) {
    for (uint64_t group = 1; group <= 3; ++group)
      if (const raft::Configuration& members = s.life(group).members;
          members.voters.size() != 3 || members.contains({without, 1}))
        return false;
    return true;
  };
  s.run(Duration::seconds(1));
  s.wish_until("replicas 3", [&] { return all_have_three(NodeId()); });
  s.wish_until("drain n1", [&] { return all_have_three(s.member(0)); });
  s.settle_partitions();
  s.must("the drained node holds no records", s.record_bytes(0) == 0);
  s.writes_go_on("the others serve");
}

constexpr Scenario kSplitScenarios[] = {
    {"split-power-loss",
     "power fails everywhere after a child has written, and before the split is flushed",
     "repartitions=on,buckets=1,flush-bytes=4194304,flush-interval=60s", "",
     power_fails_before_the_flush, false, "child_is_opened_again"},
    {"split-stalled-parent",
     "the parent's leader stalls before it applies a split, while the child serves",
     "repartitions=on,buckets=1,attempt-timeout=200ms,timeout=1s", "",
     leader_stalls_before_the_split},
    {"split-intents", "splits part the intents and records of transactions",
     "repartitions=on,groups=3,append=300,bank=300,rate=300", "delay", splits_part_transactions,
     false, "partition_splits_with_intents"},
    {"split-early-snapshot",
     "a replica lags before a split while the child's leader offers it a state",
     "repartitions=on,buckets=1", "", replica_lags_before_the_split},
    {"split-missed", "a replica that lags before a split gets a state of after the split",
     "repartitions=on,nodes=4,buckets=1,log-keep-bytes=0,flush-interval=500ms", "",
     replica_skips_the_split},
    {"split-retries", "the parent has carried out writes, and their retries reach the child",
     "repartitions=on,buckets=1,attempt-timeout=500ms,timeout=10s", "", retries_reach_the_child},
    {"split-ephemeral", "a partition with ephemeral keys splits",
     "repartitions=on,ephemerals=200,slow-disk-after-ms=0", "", ephemeral_keys_outlive_splits},
    {"move-then-split",
     "a moved partition splits, and power fails on a node to which the child comes",
     "repartitions=on,nodes=4,buckets=1", "", power_fails_while_a_replica_comes},
    {"move-power-loss",
     "power fails before and after a vacancy is flushed, and the replica comes back",
     "repartitions=on,nodes=4,flush-interval=500ms", "", power_fails_while_a_replica_goes},
    {"move-stalled", "meta wants a replica elsewhere, and its successor gets no state",
     "repartitions=on,nodes=4", "", move_waits_for_the_new_replica},
    {"split-lost-child",
     "a crash takes a child's first state, and the parent is dismissed from that node",
     "repartitions=on,rate=0,flush-bytes=4194304,flush-interval=60s,flushes-take-time=on,"
     "flush-takes=30s,engine=memory,quiesce=off",
     "", parent_leaves_after_a_crashed_split, false, "split_is_recalled_by_its_child"},
    {"move-drain", "a cluster with replicas on all nodes goes to three of each, and drains a node",
     "repartitions=on,nodes=5,groups=3,flush-interval=500ms", "", factor_falls_and_a_node_drains},
};

}  // namespace

std::span<const Scenario> split_scenarios() {
  return kSplitScenarios;
}

}  // namespace kahuna::sim
