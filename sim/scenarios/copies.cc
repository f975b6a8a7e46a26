// Nodes that claim the name of a member: clones, reverted snapshots, and second clusters.
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

void all_are_cloned(Stage& s) {
  s.settle();
  for (size_t node = 0; node < s.nodes(); ++node) s.clone(node, s.image(node), {});
  s.must("the clones find their originals",
         [&] { return s.probe("clone_finds_its_original") > 2; });
  s.run(Duration::seconds(5));
  s.writes_go_on("the originals serve");
}

// The original's disk stalls, so no counter shows that the clone is one.
void clone_is_up_to_date(Stage& s) {
  const size_t original = s.others(s.settle())[0];
  s.disk(original).stall_until(s.now() + Duration::seconds(10));
  s.run(Duration::millis(500));
  s.clone(original, s.image(original), {original}, /*keeps_address=*/s.random().chance(1, 2));
  s.must_hit("the clone gives up", "sim_clone_gives_up");
  s.writes_go_on("the originals serve");
  s.settle();
}

// One member of five is cut off before the snapshot, and accepts the clone for lack of better news.
void clone_reaches_a_cut_off_member(Stage& s) {
  const size_t original = s.settle();
  const size_t cut_off = s.others(original)[0];
  s.run(Duration::seconds(1));
  s.isolate(cut_off);
  s.run(Duration::seconds(3));
  const uint64_t moves = s.probe("member_found_elsewhere");
  s.clone(original, s.image(original), s.others(cut_off));
  s.until("the member accepts it", [&] { return s.probe("member_found_elsewhere") > moves; });
  s.heal();
  s.must_hit("the member returns to the original", "accepted_copy_is_revoked");
  s.writes_go_on("the originals serve");
  s.settle();
}

// Only the leader knows of the later counters. It restarts before it meets the copy, and is down
// when the copy meets the third node.
void reverted_within_its_boot(Stage& s) {
  const size_t leader = s.settle();
  const size_t reverted = s.others(leader)[0], behind = s.others(leader)[1];
  s.crash(behind);
  const DiskImage snapshot = s.image(reverted);
  s.writes_go_on("two nodes acknowledge writes");
  s.run(Duration::seconds(6));
  s.crash(reverted);
  s.crash(leader);
  s.roll_back(reverted, snapshot);
  s.start(leader);
  s.start(reverted);
  s.must("the copy stops", [&] { return !s.up(reverted); });
  s.crash(leader);
  const uint64_t refusals = s.probe("sim_clone_gives_up");
  s.start(behind);
  s.clone(reverted, s.image(reverted), {});
  s.must("its directory stays refused", [&] { return s.probe("sim_clone_gives_up") > refusals; });
  s.start(leader);
  s.writes_go_on("the two that forgot nothing serve");
}

// No replica receives a message, so meta records none of the restarts.
void clone_from_a_forgotten_boot(Stage& s) {
  constexpr int kRounds = 85;  // a node remembers 72 boots of each peer
  const size_t original = s.settle();
  s.writes_go_on("the originals serve", 3);
  const DiskImage snapshot = s.image(original);
  for (size_t node = 0; node < s.nodes(); ++node) s.deafen(node);
  for (int round = 0; round < kRounds; ++round) {
    for (size_t node = 0; node < s.nodes(); ++node) s.start(node);
    s.run(Duration::seconds(5));
    for (size_t node = 0; node < s.nodes(); ++node) s.crash(node, CrashKind::kProcess);
  }
  for (size_t node = 0; node < s.nodes(); ++node) s.deafen(node, false);
  for (const size_t node : s.others(original)) s.start(node);
  s.clone(original, snapshot, {});
  s.run(Duration::seconds(15));
  s.prove("the members have forgotten its boot", s.probe("copy_from_a_forgotten_boot_refused") > 0);
  s.start(original);
  s.settle();
}

void second_cluster_stays_refused(Stage& s, size_t node) {
  s.must("the second cluster stops", [&] { return s.second_cluster_refusals() > 0; });
  s.writes_go_on("the members serve");
  for (size_t each = 0; each < s.nodes(); ++each) s.crash(each);
  const uint64_t refusals = s.second_cluster_refusals();
  s.must("it stays refused while the members are down",
         [&] { return s.second_cluster_refusals() > refusals + 1; });
  s.start(node);
  for (const size_t other : s.others(node)) s.start(other);
  s.settle();
}

// The members may start after the second cluster, and then find it at the address of their --join.
void first_node_loses_its_volume(Stage& s) {
  s.settle();
  for (const size_t node : s.others(0)) s.add(node);
  s.settle_members();
  s.crash(0);
  if (s.random().chance(2, 3))
    for (const size_t node : s.others(0)) s.crash(node);
  s.begin_second_cluster(0, SecondCluster::Kind::kLostVolume);
  s.run(Duration::seconds(1));
  for (const size_t node : s.others(0)) s.start(node);
  second_cluster_stays_refused(s, 0);
}

void founder_has_a_separate_cluster(Stage& s) {
  const size_t node = s.settle();
  s.begin_second_cluster(node, SecondCluster::Kind::kSeparate);
  second_cluster_stays_refused(s, node);
}

constexpr Scenario kCopyScenarios[] = {
    {"clone-all", "all members are cloned at once", "", "drift", all_are_cloned},
    {"clone-fresh", "a clone lacks nothing, and does not reach its original", "", "drift",
     clone_is_up_to_date},
    {"clone-cut-off", "a clone reaches only a member that is cut off", "nodes=5", "drift",
     clone_reaches_a_cut_off_member, false, "accepted_copy_is_revoked"},
    {"clone-forgotten", "a clone is older than all boots that the members remember",
     "rate=2,engine=memory,sign-of-life-timeouts=1", "", clone_from_a_forgotten_boot, false,
     "copy_from_a_forgotten_boot_refused"},
    {"founding-lost-volume", "the first node of a grown cluster starts on an empty disk",
     "nodes=3,vacancies=2", "drift", first_node_loses_its_volume, false, "second_cluster_stops"},
    {"founding-separately", "a cluster's only member has founders of another cluster", "", "drift",
     founder_has_a_separate_cluster, false, "founder_is_of_another_cluster"},
    {"rollback-live-copy", "a node returns with a snapshot that was taken while it ran", "",
     "drift", reverted_within_its_boot},
};

}  // namespace

std::span<const Scenario> copy_scenarios() {
  return kCopyScenarios;
}

}  // namespace kahuna::sim
