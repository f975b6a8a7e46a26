// Leaders stay together on one node, follow failures and zones, and spread under pressure.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <span>
#include <string>

#include "sim/scenarios/own_clients.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kGatheredGroups = 6;  // as in KAHUNA_GATHERING_SPEC

bool all_nodes_lead(const Stage& s) {
  std::set<size_t> leaders;
  for (uint64_t group = 1; group <= kGatheredGroups; ++group)
    if (const auto leader = s.leader(group)) leaders.insert(*leader);
  return leaders.size() == s.nodes();
}

// For longer than the placer's pauses after an election or a hand-over.
void must_rest(Stage& s, const std::string& what) {
  s.run(Duration::seconds(1));
  const uint64_t moves = s.probe("placer_moves_a_leader");
  s.run(Duration::seconds(6));
  s.must(what, s.probe("placer_moves_a_leader") == moves);
}

void gathers_at_founding(Stage& s) {
  constexpr uint64_t kGroups = 16;
  for (uint64_t group = 0; group <= kGroups; ++group)
    s.until("a partition has a leader", [&] { return s.leader(group).has_value(); });
  const TrueTime elected = s.now();
  s.must_gather("one node leads all partitions soon after their elections", Duration::seconds(3));
  s.measured("leaders were together " + to_string(s.now() - elected) + " after their elections");
  s.writes_go_on("clients write");
}

void gathers_after_a_crash(Stage& s) {
  const size_t first = s.must_gather("leaders gather");
  s.crash(first);
  const size_t next = s.must_gather("they gather on another node", Duration::seconds(15));
  s.writes_go_on("clients write");
  s.start(first);
  s.settle();
  must_rest(s, "the node's return moves no leader");
  s.must("the gathering node stays", s.leader_policy(next).node == s.member(next));
}

void gathers_in_a_zone(Stage& s) {
  const size_t first = s.must_gather("leaders gather"), preferred = (first + 1) % s.nodes();
  s.send_command("together nowhere");
  s.run(Duration::seconds(1));
  s.must("an unknown zone is refused", s.leader_policy(first).zone.empty());
  const auto must_reach_the_zone = [&](const std::string& what) {
    s.must(what, [&] { return s.leader(kMeta) == preferred; });
    s.must("all leaders are there", s.must_gather("leaders gather") == preferred);
  };
  s.send_command("together z" + std::to_string(preferred));
  must_reach_the_zone("meta's leader moves to the preferred zone");
  s.crash(preferred);
  s.must_gather("leaders gather outside the zone");
  s.start(preferred);
  must_reach_the_zone("meta's leader returns to the preferred zone");
  must_rest(s, "leaders stay there");
}

void gathers_beside_pins(Stage& s) {
  const size_t node = s.must_gather("leaders gather"), other = (node + 1) % s.nodes();
  s.send_command("keep 1");
  s.send_command("keep 0");
  s.run(Duration::seconds(1));
  s.lead_all(other);
  s.hand_over(2, other);
  s.until("a partition without a pin leaves", [&] { return s.leader(2) == other; });
  s.must("it returns", [&] { return s.leader(2) == node; });
  must_rest(s, "no other leader moves");
  s.must("pinned leaders stay", s.leader(kMeta) == other && s.leader(1) == other);
  s.send_command("together");
  s.must("the order to gather ends the pins",
         [&] { return s.leader(kMeta) == node && s.leader(1) == node; });
}

void spreads_under_load(Stage& s) {
  const size_t node = s.must_gather("leaders gather");
  s.hold("node_seems_busy", node);
  s.must("leaders spread", [&] { return all_nodes_lead(s); }, Duration::seconds(10));
  s.must("load is the cause", s.leader_policy(node).pressure == placement::Pressure::kLoad);
  must_rest(s, "they stay spread under load");
  s.hold("node_seems_busy", node, false);
  must_rest(s, "they stay spread for a calm period");
  s.must("load does not change the gathering node", s.must_gather("they gather again") == node);
}

// Each half of the keys fills more than half of a node's memory.
void spreads_for_ephemeral_keys(Stage& s) {
  constexpr size_t kHalf = 125;
  const size_t node = s.must_gather("leaders gather");
  OwnClients clients(s, {node}, /*is_ephemeral=*/true);
  const auto key_of = [](size_t number) { return "b" + std::to_string(number) + "/k"; };
  const auto written = std::make_shared<size_t>(0), found = std::make_shared<size_t>(0);
  const auto write_half = [&](size_t first) {
    clients.start(0, [=](Suspend, Host&, client::Client& client) -> Result<std::string> {
      for (size_t i = first; i < first + kHalf; ++i)
        client.set(key_of(i), std::string(200, 'v'), {},
                   [written](const auto& reply) { *written += reply ? 1 : 0; });
      return std::string();
    });
    s.until("the keys are written", [&] { return *written == first + kHalf; });
  };
  write_half(0);
  s.must("leaders spread", [&] { return all_nodes_lead(s); });
  s.must("ephemeral keys are the cause",
         s.leader_policy(node).pressure == placement::Pressure::kEphemeralKeys);
  s.run(Duration::seconds(1));
  write_half(kHalf);
  s.run(Duration::seconds(20));  // longer than a calm period
  clients.start(0, [=](Suspend, Host&, client::Client& client) -> Result<std::string> {
    for (size_t i = 0; i < 2 * kHalf; ++i)
      client.get(key_of(i), std::nullopt,
                 [found](const auto& reply) { *found += reply && *reply ? 1 : 0; });
    return std::string();
  });
  s.must("no key is lost", [&] { return *found == 2 * kHalf; }, Duration::seconds(10));
}

void gathers_after_an_upgrade(Stage& s) {
  s.settle();
  s.writes_go_on("clients write");
  s.must("the level rises", [&] {
    return s.state(0, kMeta) != nullptr && s.state(0, kMeta)->level() == kCurrentSemanticLevel;
  });
  s.run(Duration::seconds(5));
  s.must("the cluster keeps its policy", !s.leader_policy(0).together);
  s.must("leaders are spread", [&] { return all_nodes_lead(s); });
  s.wish_until("together", [&] { return s.leader_policy(0).together; });
  s.must_gather("leaders gather on the operator's command");
  s.send_command("spread");
  s.must("they spread on the next one", [&] { return all_nodes_lead(s); });
}

// Disks have no outliers, since a slow one would give its leaders away.
#define KAHUNA_GATHERING_SPEC                                                      \
  "repartitions=on,balances=on,gathers=on,groups=6,placement-pace-ms=100,rate=30," \
  "disk.kind=fast,disk.tail_per_million=0,timeouts-vary=off,sessions-spare=0"

constexpr Scenario kGatheringScenarios[] = {
    {"gather-founding", "the leaders of a new cluster gather on one node",
     KAHUNA_GATHERING_SPEC ",groups=16,placement-pace-ms=1000", "", gathers_at_founding},
    {"gather-crash", "the gathering node crashes and returns", KAHUNA_GATHERING_SPEC, "",
     gathers_after_a_crash},
    {"gather-zone", "leaders move to the preferred zone, leave it in a failure, and return",
     KAHUNA_GATHERING_SPEC ",zones=3", "", gathers_in_a_zone},
    {"gather-pins", "leaders that an operator has moved stay away from the gathering node",
     KAHUNA_GATHERING_SPEC, "", gathers_beside_pins},
    {"gather-load", "leaders spread while their node is busy, and gather after a calm period",
     KAHUNA_GATHERING_SPEC, "", spreads_under_load},
    {"gather-ephemeral", "ephemeral keys outgrow the gathering node, and none is lost",
     KAHUNA_GATHERING_SPEC ",ephemeral-bytes=110000,loops=1,loops-vary=off", "",
     spreads_for_ephemeral_keys},
    {"gather-upgrade", "a cluster of an earlier release gathers its leaders only on a command",
     KAHUNA_GATHERING_SPEC ",founding-level=11", "", gathers_after_an_upgrade},
};

#undef KAHUNA_GATHERING_SPEC

}  // namespace

std::span<const Scenario> gathering_scenarios() {
  return kGatheringScenarios;
}

}  // namespace kahuna::sim
