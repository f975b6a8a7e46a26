// Crashes and races at each step of a merge. Partition 1 is the left neighbour.
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

void hold_on_all(Stage& s, std::string_view point, bool on = true) {
  for (size_t node = 0; node < s.nodes(); ++node) s.hold(point, node, on);
}

// With five nodes the neighbours share none, so the right one outlives its merge for a while.
uint64_t make_right_neighbour(Stage& s, const std::string& key = "b0/k1") {
  const uint64_t right = s.split(key);
  if (s.nodes() == 5) {
    s.place(1, {0, 1, 2});
    s.place(right, {3, 4});
  }
  s.settle_partitions();
  s.writes_go_on("both sides serve");
  return right;
}

void begin_merge(Stage& s, uint64_t right) {
  s.wish_until("merge " + std::to_string(right), [&] { return s.life(right).frozen(); });
}

void end_merge(Stage& s, uint64_t right) {
  hold_on_all(s, kReshapeWaits, false);
  s.must("the neighbour absorbs the partition", [&] { return s.life(right).absorbed; });
}

void power_fails_while_frozen(Stage& s) {
  const uint64_t right = make_right_neighbour(s);
  hold_on_all(s, kReshapeWaits);
  begin_merge(s, right);
  for (int round = 0; round < 2; ++round) {  // before the freeze is flushed, and after
    for (size_t node = 0; node < s.nodes(); ++node) s.crash(node);
    for (size_t node = 0; node < s.nodes(); ++node) s.start(node);
    s.settle(right);
    s.run(Duration::seconds(2));
  }
  end_merge(s, right);
}

void absorb_is_not_answered(Stage& s) {
  const uint64_t right = make_right_neighbour(s);
  s.lead(0, kMeta);
  hold_on_all(s, kReshapeWaits);
  begin_merge(s, right);
  s.run(Duration::millis(static_cast<int64_t>(s.random().between(5000, 8000))));
  s.must("the partition stays frozen", s.life(right).frozen());
  // Meta's record of the merge would vacate the partition before its next request.
  for (const size_t node : {3, 4}) s.hold("entries_are_lost", node);
  end_merge(s, right);
  s.run(Duration::seconds(3));
  hold_on_all(s, "entries_are_lost", false);
  s.settle_partitions();
  s.must("no absorb is refused", s.probe("merge_is_refused") == 0);
  s.prove("a second absorb was applied", s.probe("absorb_arrives_again") > 0);
}

void refusal_is_final(Stage& s) {
  const uint64_t right = make_right_neighbour(s);
  hold_on_all(s, kReshapeWaits);
  hold_on_all(s, "merge_is_too_large");
  begin_merge(s, right);
  s.until("the merge is cancelled", [&] { return s.probe("merge_is_cancelled") > 0; });
  hold_on_all(s, "merge_is_too_large", false);
  s.run(Duration::seconds(5));  // an absorb with content follows in the neighbour's log
  hold_on_all(s, kReshapeWaits, false);
  s.must("the partition unfreezes", [&] { return !s.life(right).frozen(); }, Duration::seconds(20));
  if (const auto leader = s.leader(right)) s.crash(*leader);
  s.writes_go_on("both sides serve");
}

void frozen_side_misses_the_merge(Stage& s) {
  const uint64_t right = make_right_neighbour(s);
  s.lead(0, kMeta);
  hold_on_all(s, kReshapeWaits);
  begin_merge(s, right);
  s.run(Duration::seconds(1));
  for (const size_t near : {0, 1, 2})
    for (const size_t far : {3, 4}) s.cut(near, far);
  end_merge(s, right);
  s.run(Duration::seconds(5));
  s.prove("the frozen partition still has a leader", s.leader(right).has_value());
}

void log_times_differ(Stage& s) {
  const uint64_t right = make_right_neighbour(s, "mortal/");
  s.crash(3);
  s.crash(4);
  s.run(Duration::seconds(8));
  s.start(3);
  s.start(4);
  s.settle_partitions();
  s.writes_go_on("keys get deadlines", 40);
  begin_merge(s, right);
  end_merge(s, right);
  s.prove("the absorbed partition's time was behind",
          s.log_time(3, right) + 4000 < s.log_time(s.leader().value_or(0)));
}

void power_fails_after_the_absorb(Stage& s) {
  const uint64_t right = make_right_neighbour(s);
  s.withhold_answers();
  s.run(Duration::millis(200));
  begin_merge(s, right);
  end_merge(s, right);
  s.run(Duration::micros(int64_t{1} << s.random().below(20)));
  for (size_t node = 0; node < s.nodes(); ++node) s.crash(node);
  for (size_t node = 0; node < s.nodes(); ++node) s.start(node);
  s.run(Duration::seconds(3));  // the clients give up the answers that are withheld
  s.heal();
  s.writes_go_on("the merged partition serves");
}

void replica_skips_the_merge(Stage& s) {
  const uint64_t right = make_right_neighbour(s);
  s.run(Duration::seconds(1));
  s.crash(0);
  begin_merge(s, right);
  end_merge(s, right);
  const Index merged = s.life(1).applied;
  s.until("the logs begin behind the merge",
          [&] { return std::min(s.status(1).base.index, s.status(2).base.index) > merged; });
  s.start(0);
  s.settle_partitions();
  s.prove("the late node never applied the merge", s.moments(Moment::kAbsorb, 0) == 0);
}

void leader_dies_before_it_reads_the_content(Stage& s) {
  for (int round = 0; round < 2 && s.going(); ++round) {
    const uint64_t right = make_right_neighbour(s, "snap0/");
    const size_t old = s.settle(right);
    for (const size_t node : s.others(old)) s.hold(kEngineRefuses, node);
    s.writes_go_on("the followers have unsaved writes");
    begin_merge(s, right);
    s.crash(old);
    s.run(Duration::seconds(4));
    hold_on_all(s, kEngineRefuses, false);
    end_merge(s, right);
    s.start(old);
    s.settle_partitions();
  }
}

void watched_keys_wander(Stage& s) {
  for (int round = 0; round < 10 && s.going(); ++round) {
    const std::string key = "watched/" + std::to_string(1 + s.random().below(3));
    const uint64_t owner = s.owner(key);
    if (owner != 1 && s.random().chance(1, 2)) {
      s.wish_until("merge " + std::to_string(owner), [&] { return s.life(owner).absorbed; });
    } else if (const uint64_t child = s.split(key); s.random().chance(1, 2)) {
      const size_t first = s.random().below(s.nodes() - 1);
      s.place(child, {first, first + 1});
    }
    s.run(Duration::millis(400));
  }
  s.run(Duration::seconds(3));
  s.must("no watch ends as compacted", s.probe("sim_watch_compacted") == 0);
  s.must("watches keep up", s.probe("sim_watch_lags") == 0);
}

constexpr Scenario kMergeScenarios[] = {
    {"merge-power-loss", "power fails everywhere while a partition is frozen",
     "repartitions=on,buckets=1,flush-interval=500ms", "", power_fails_while_frozen},
    {"merge-failover",
     "a frozen partition's leader dies, and the next one has not saved the content yet",
     "repartitions=on,snapshots=200,rate=200,save-entries=4096", "",
     leader_dies_before_it_reads_the_content},
    {"merge-repeated", "an absorb is committed and not answered, and is sent again",
     "repartitions=on,nodes=5,buckets=1", "", absorb_is_not_answered, false,
     "absorb_arrives_again"},
    {"merge-cancelled", "an absorb arrives after the neighbour has refused the merge",
     "repartitions=on,buckets=1", "", refusal_is_final, false, "merge_is_refused"},
    {"merge-stale-leader", "clients call a frozen partition that has not learnt of its merge",
     "repartitions=on,nodes=5,buckets=1,attempt-timeout=200ms,timeout=1s", "",
     frozen_side_misses_the_merge},
    {"merge-deadlines", "keys with deadlines are absorbed by a partition of another log time",
     "repartitions=on,nodes=5,expiry=200,rate=30", "", log_times_differ},
    {"merge-retries", "power fails everywhere after an absorb, and retries reach the new owner",
     "repartitions=on,buckets=1,attempt-timeout=1s,timeout=12s", "", power_fails_after_the_absorb},
    {"merge-missed", "a node that holds both neighbours gets a state of after their merge",
     "repartitions=on,buckets=1,log-keep-bytes=0,flush-interval=500ms", "",
     replica_skips_the_merge},
    {"watch-split-merge",
     "watches go on while their keys split off, move to other nodes and merge back",
     "repartitions=on,nodes=5,replicas=3,watches=800,event-bytes=67108864", "", watched_keys_wander,
     false, "watch_needs_an_earlier_owner"},
};

}  // namespace

std::span<const Scenario> merge_scenarios() {
  return kMergeScenarios;
}

}  // namespace kahuna::sim
