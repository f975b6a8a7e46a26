// Many nodes join three that hold partitions of uneven sizes, or replace the replicas of a dead one.
#include <algorithm>

#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

// A bucket has 1 to 16 keys, and the hash gives a partition any number of buckets.
void fill_unevenly(Stage& s, size_t buckets) {
  for (size_t bucket = 0; bucket < buckets; ++bucket) {
    std::vector<std::string> keys(size_t{1} << s.random().below(5));
    for (size_t i = 0; i < keys.size(); ++i)
      keys[i] = "bulk" + std::to_string(bucket) + "/k" + std::to_string(i);
    s.write(keys);
  }
}

// The bytes of the busiest node, in percent of the mean, rounded up.
uint64_t busiest_percent(const Stage& s) {
  uint64_t most = 0, sum = 0;
  for (size_t node = 0; node < s.nodes(); ++node) {
    const uint64_t bytes = s.record_bytes(node);
    most = std::max(most, bytes);
    sum += bytes;
  }
  return sum == 0 ? UINT64_MAX : (100 * most * s.nodes() + sum - 1) / sum;
}

void spread_over_new_nodes(Stage& s, size_t buckets, int seconds) {
  fill_unevenly(s, buckets);
  for (size_t node = 0; node < s.nodes(); ++node)
    if (s.vacant(node)) s.add(node);
  int last_move = 0;
  for (int second = 1; second <= seconds && s.going(); ++second) {
    const uint64_t moves = s.reshape_counts().moves;
    s.run(Duration::seconds(1));
    if (s.reshape_counts().moves > moves) last_move = second;
  }
  const uint64_t percent = busiest_percent(s);
  s.measured("the busiest node holds " + std::to_string(percent) + " % of the mean; the last of " +
             std::to_string(s.reshape_counts().moves) + " moves came after " +
             std::to_string(last_move) + " s");
  s.must("the busiest node holds at most 1.2 times the mean", percent <= 120);
  s.must("nothing moves in the last sixth of the time", last_move <= seconds - seconds / 6);
}

constexpr uint64_t kCopyBytesPerSecond = 65536;  // as in KAHUNA_REPAIR_SPEC

struct RepairProgress {
  size_t left = 0;
  bool has_begun = false;
};

RepairProgress progress_of_repair(const Stage& s, uint64_t groups, NodeId dead) {
  RepairProgress progress;
  for (uint64_t group = 1; group <= groups; ++group) {
    const auto leader = s.leader(group);
    const auto members = leader ? s.status(*leader, group).configuration : nullptr;
    progress.has_begun |= members && !members->learners.empty();
    progress.left += !members || s.votes(dead, group) || members->voters.size() < 3;
  }
  return progress;
}

void await_balance(Stage& s) {
  for (uint64_t moves = UINT64_MAX; s.going() && moves != s.reshape_counts().moves;) {
    moves = s.reshape_counts().moves;
    s.run(Duration::seconds(12));
  }
}

void replace_dead_node(Stage& s, uint64_t groups, int64_t speedup_min) {
  for (size_t node = 0; node < s.nodes(); ++node)
    if (s.vacant(node)) s.add(node);
  await_balance(s);
  std::map<uint64_t, std::string> buckets;
  for (size_t i = 0; buckets.size() < groups && s.going(); ++i) {
    const std::string bucket = "bulk" + std::to_string(i) + "/";
    buckets.emplace(s.owner(bucket + "k"), bucket);
  }
  for (const auto& [group, bucket] : buckets) s.fill(bucket, 20, size_t{16} << 10);
  await_balance(s);
  const TrueTime calm = s.now();
  s.run(Duration::seconds(10));
  const Duration usual = s.write_latency(calm, 99);

  const size_t victim = s.random().below(s.nodes());
  const NodeId dead = s.member(victim);
  const size_t replicas = progress_of_repair(s, groups, dead).left;
  const auto serial =
      Duration::millis(int64_t(s.record_bytes(victim) * 1000 / kCopyBytesPerSecond));
  s.crash(victim);
  const TrueTime end = s.now() + Duration::seconds(600);
  const auto run_while = [&](const auto& condition) {
    while (s.going() && s.now() < end && condition(progress_of_repair(s, groups, dead)))
      s.run(Duration::millis(100));
  };
  run_while([](const RepairProgress& progress) { return !progress.has_begun; });
  const TrueTime began = s.now();
  run_while([](const RepairProgress& progress) { return progress.left > 0; });
  const Duration taken = s.now() - began, meanwhile = s.write_latency(began, 99);
  s.measured(std::to_string(replicas) + " replicas restored in " + to_string(taken) +
             "; p99 of writes " + to_string(usual) + " before, " + to_string(meanwhile) +
             " meanwhile");
  s.must("the copies run in parallel", s.now() < end && taken * speedup_min <= serial);
  s.must("p99 of writes at most doubles", meanwhile <= usual * 2);
  s.start(victim);
  await_balance(s);
}

// Partitions of 320 KiB take 5 s each. A dead node is replaced after 30 s. Disks have no
// random outliers, since those alone would decide the p99 of a few hundred writes.
// No write compares, since the turn of a failed one delays writes without any repair.
#define KAHUNA_REPAIR_SPEC                                                                        \
  "repartitions=on,replicas=3,balances=on,placement-pace-ms=100,rate=100,keys=100,engine=memory," \
  "loops=1,quiesce=late,campaign-pace-us=150,disk.kind=fast,segment-bytes=1048576,"               \
  "flush-bytes=4194304,flush-interval=10s,snapshot-part-bytes=16384,"                             \
  "snapshot-bytes-per-second=65536,journal-pending-bytes=67108864,"                               \
  "operation-records-max=4096,timeouts-vary=off,sessions-spare=0,replace-clients=off,"            \
  "disk.tail_per_million=0,joins-elsewhere=off,retention=5s,heal-all=on,balance-little-bytes="    \
  "2097152,mix.if-absent=0,mix.if-exists=0,mix.if-value=0,mix.if-revision=0,mix.if-both=0"

// The nodes have the limits and the pace of a real server.
#define KAHUNA_BALANCE_SPEC                                                                    \
  "repartitions=on,replicas=3,balances=on,placement-pace-ms=1000,rate=0,value-bytes-max=4000," \
  "engine=memory,loops=1,quiesce=late,sign-of-life-timeouts=2,quiet-probe-timeouts=10,"        \
  "campaign-pace-us=150,disk.kind=fast,segment-bytes=1048576,flush-bytes=4194304,"             \
  "flush-interval=10s,snapshot-part-bytes=262144,snapshot-bytes-per-second=16777216,"          \
  "journal-pending-bytes=67108864,operation-records-max=65536,timeouts-vary=off,"              \
  "joins-elsewhere=off,sessions-spare=0,replace-clients=off,retention=600s,heal-all=on"

constexpr Scenario kBalanceScenarios[] = {
    {"balance-small", "48 uneven partitions spread from 3 nodes over 10, and moves stop",
     "nodes=10,vacancies=7,groups=48," KAHUNA_BALANCE_SPEC, "",
     [](Stage& s) { spread_over_new_nodes(s, 150, 300); }},
    {"balance-large",
     "1,000 uneven partitions spread from 3 nodes over 25 within an hour, and moves stop",
     "nodes=25,vacancies=22,groups=1000," KAHUNA_BALANCE_SPEC,
     "",
     [](Stage& s) { spread_over_new_nodes(s, 2000, 3600); },
     false,
     {},
     /*is_long=*/true},
    {"repair-small", "10 nodes restore the replicas of a dead one in parallel",
     "nodes=10,vacancies=7,groups=40," KAHUNA_REPAIR_SPEC, "",
     [](Stage& s) { replace_dead_node(s, 40, 2); }},
    {"repair-large",
     "24 nodes restore the replicas of a dead one five times as fast as one stream",
     "nodes=24,vacancies=21,groups=384," KAHUNA_REPAIR_SPEC,
     "",
     [](Stage& s) { replace_dead_node(s, 384, 5); },
     false,
     {},
     /*is_long=*/true},
};

#undef KAHUNA_BALANCE_SPEC
#undef KAHUNA_REPAIR_SPEC

}  // namespace

std::span<const Scenario> balance_scenarios() {
  return kBalanceScenarios;
}

}  // namespace kahuna::sim
