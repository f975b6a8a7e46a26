// Power losses that garble the pages being written, and rot that looks like them.
#include <algorithm>

#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

bool is_whole_everywhere(const Stage& s) {
  for (size_t node = 0; node < s.nodes(); ++node)
    if (!s.whole(node) || !s.whole(node, kMeta)) return false;
  return true;
}

// Every third loss is followed by another one during the start.
void garble_all_nodes(Stage& s) {
  const auto lose_power = [&] {
    s.crash_while_writing(s.random().below(s.nodes()));
    for (size_t node = 0; node < s.nodes(); ++node) s.crash(node);
    for (size_t node = 0; node < s.nodes(); ++node) s.start(node);
  };
  const auto round = [&] {
    lose_power();
    while (s.going() && s.random().chance(1, 3)) {
      s.run(Duration::micros(int64_t{1} << s.random().between(8, 15)));
      lose_power();
    }
    s.must("all nodes start, and repair their logs", [&] { return is_whole_everywhere(s); });
    s.writes_go_on("the cluster serves");
  };
  s.repeat_until_hit("raft_elected_by_uncertain_votes", 200, round, 4);
  s.await_headers();
  s.repeat_until_hit("raft_takes_a_tail_as_torn", 400, round);
}

// Only the leader and one follower have an entry. The follower loses it with its header.
void only_the_absent_node_knows(Stage& s) {
  const auto round = [&] {
    const size_t leader = s.settle(), rotten = s.others(leader)[0], behind = 3 - leader - rotten;
    s.isolate(behind);
    s.until("the third lacks a committed entry", [&] { return s.commit(leader) > s.last(behind); });
    s.crash(leader);
    s.crash(rotten, CrashKind::kProcess);
    s.lose_newest(rotten);
    s.mend(rotten, behind);
    for (int boot = 0; boot < 2; ++boot) {
      s.crash(rotten);
      s.start(rotten);
      s.must("the node starts", [&] { return s.hosts(rotten); });
      s.run(Duration::seconds(8));
    }
    if (!s.whole(rotten)) s.must("it says what to do", s.said(rotten, "start the nodes that are"));
    s.heal();
    s.start(leader);
    s.must("all logs are repaired", [&] { return is_whole_everywhere(s); });
    s.writes_go_on("the cluster serves");
  };
  s.repeat_until_hit("journal_garbled_last_batch", 40, round, 4);
}

// The leader has all that the follower can have lost, so the third node is not needed.
void leader_repairs(Stage& s) {
  const auto round = [&] {
    const size_t leader = s.settle(), rotten = s.others(leader)[0], third = 3 - leader - rotten;
    const bool is_third_down = s.random().chance(1, 2);
    const uint64_t term = s.term(leader);
    s.crash(rotten, CrashKind::kProcess);
    if (is_third_down) s.crash(third);
    s.lose_newest(rotten);
    s.run(Duration::seconds(3));
    s.start(rotten);
    s.must("the log is repaired", [&] { return s.whole(rotten); });
    s.must("the repair causes no election", is_third_down || s.term(leader) == term);
    if (is_third_down) s.start(third);
    s.must("all logs are repaired", [&] { return is_whole_everywhere(s); });
    s.writes_go_on("the cluster serves");
  };
  s.repeat_until_hit("journal_garbled_last_batch", 40, round, 6);
}

constexpr Scenario kPowerLossScenarios[] = {
    {"garbled-all-nodes",
     "power losses garble pages on all nodes at once: all start, and lose nothing",
     "rate=300,garbled-pages=on", "", garble_all_nodes},
    {"garbled-single-node",
     "power losses garble pages of the only node: it starts, and loses nothing",
     "nodes=1,rate=300,garbled-pages=on", "", garble_all_nodes},
    {"garbled-waits", "an acknowledged batch looks torn: the partition waits for its other copy",
     "rate=30,segment-bytes=1048576,loops=1", "", only_the_absent_node_knows},
    {"garbled-repair", "an acknowledged batch looks torn: the leader alone repairs it",
     "rate=30,segment-bytes=1048576,loops=1,disk.kind=fast", "", leader_repairs},
};

}  // namespace

std::span<const Scenario> power_loss_scenarios() {
  return kPowerLossScenarios;
}

}  // namespace kahuna::sim
