// The policy for leaders, against a cluster that carries out every hand-over before the next plan.
#include "kahuna/placement/gathering.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "kahuna/placement/plan.h"
#include "runtime/random.h"

namespace kahuna::placement {
namespace {

constexpr uint64_t kMebibyte = uint64_t{1} << 20;

// Replicas lie on three neighbouring members, and stay there. Member i lies in the zone i % 3.
struct Gathered {
  Gathered(size_t members, size_t partitions) {
    Nodes voters;
    for (size_t i = 1; i <= members; ++i) {
      view.members.push_back({.id = NodeId(i),
                              .name = "n" + std::to_string(i),
                              .zone = "z" + std::to_string(i % 3),
                              .load = {.ephemeral_bytes_max = 100 * kMebibyte}});
      if (i <= kMetaVotersMax) voters.emplace_back(i);
    }
    add(0, voters, NodeId(1));
    if (members <= kMetaVotersMax) at(0).recorded = {};
    for (size_t i = 1; i <= partitions; ++i) {
      voters = {NodeId((i % members) + 1), NodeId(((i + 1) % members) + 1),
                NodeId(((i + 2) % members) + 1)};
      add(i, voters, voters.front());
    }
  }
  void add(size_t id, Nodes voters, NodeId leader) {
    std::ranges::sort(voters);
    view.partitions.push_back({.id = PartitionId(id),
                               .factor = 3,
                               .recorded = voters,
                               .wanted = voters,
                               .voters = voters,
                               .leader = leader,
                               .keeps_replicas = true});
  }
  Partition& at(size_t id) { return view.partitions[id]; }
  Member& member(size_t number) { return view.members[number - 1]; }

  // Returns the number of hand-overs.
  size_t settle(bool is_calm = false) {
    size_t moves = 0;
    for (int round = 0; round < 1000; ++round) {
      view.meta_leader = at(0).leader;
      const Leaders next = revise_leaders(view, policy, is_calm && !is_strained(view));
      const bool is_revised = next != view.leaders;
      view.leaders = next;
      const size_t before = moves;
      for (const Step& step : plan(view, policy)) {
        if (step.kind != Step::Kind::kLead) continue;
        hand_over(at(step.partition.value()), step.nodes.at(0));
        ++moves;
      }
      if (moves == before && !is_revised) return moves;
    }
    ADD_FAILURE() << "hand-overs never end";
    return moves;
  }
  void hand_over(Partition& partition, NodeId to) {
    EXPECT_TRUE(has(partition.voters, to));
    EXPECT_LE(partition.ephemeral_bytes, kMovedEphemeralBytesMax);
    member(partition.leader.value()).load.ephemeral_bytes -= partition.ephemeral_bytes;
    NodeLoad& load = member(to.value()).load;
    load.ephemeral_bytes += partition.ephemeral_bytes;
    EXPECT_TRUE(partition.ephemeral_bytes == 0 || load.ephemeral_bytes <= load.ephemeral_bytes_max);
    partition.leader = to;
    partition.just_elected = true;
  }
  void set_ephemeral(size_t id, uint64_t bytes) {
    member(at(id).leader.value()).load.ephemeral_bytes += bytes - at(id).ephemeral_bytes;
    at(id).ephemeral_bytes = bytes;
  }
  std::set<uint64_t> leaders() const {
    std::set<uint64_t> all;
    for (const Partition& each : view.partitions) all.insert(each.leader.value());
    return all;
  }

  View view{.leaders = {.together = true}};
  Policy policy{.balances = true};
};
using Numbers = std::set<uint64_t>;

TEST(Gathering, ANewClusterGathersAtMetasLeaderWithoutWaiting) {
  Gathered cluster(3, 15);
  for (Partition& each : cluster.view.partitions) each.just_elected = true;
  for (Member& each : cluster.view.members) each.takes_leaders = false;
  cluster.at(0).leader = NodeId(2);
  EXPECT_EQ(cluster.settle(), 10U);
  EXPECT_EQ(cluster.leaders(), Numbers{2});
}

TEST(Gathering, NothingGathersWithoutBalanceOrUnderTheOtherPolicy) {
  Gathered cluster(3, 15);
  cluster.policy.balances = false;
  EXPECT_EQ(cluster.settle(), 0U);
  cluster.policy.balances = true;
  cluster.view.leaders.together = false;
  EXPECT_EQ(cluster.settle(), 0U);
  EXPECT_FALSE(cluster.view.leaders.node);
}

TEST(Gathering, TheNodeChangesOnlyWhenItCannotLead) {
  const std::vector<void (*)(Member&)> failures{[](Member& its) { its.presence = Presence::kAway; },
                                                [](Member& its) { its.takes_replicas = false; },
                                                [](Member& its) { its.has_slow_disk = true; }};
  for (const auto strike : failures) {
    Gathered cluster(3, 6);
    cluster.settle();
    const Member healthy = cluster.member(1);
    strike(cluster.member(1));
    cluster.at(0).leader = NodeId(2);
    cluster.settle();
    EXPECT_EQ(cluster.leaders(), Numbers{2});
    cluster.member(1) = healthy;
    EXPECT_EQ(cluster.settle(), 0U);
    cluster.at(0).leader = NodeId(3);
    EXPECT_EQ(cluster.settle(), 1U);
    EXPECT_EQ(cluster.leaders(), Numbers{2});
  }
}

TEST(Gathering, ADrainedNodeHandsAllToOneSuccessor) {
  Gathered cluster(3, 16);
  cluster.settle();
  for (Partition& each : cluster.view.partitions) each.just_elected = false;
  cluster.member(1).drained = true;
  cluster.at(0).recorded = cluster.at(0).wanted;
  EXPECT_EQ(cluster.settle(), 17U);
  EXPECT_EQ(cluster.leaders().size(), 1U);
}

TEST(Gathering, ThePreferredZoneWaitsForAMemberThatJustReturned) {
  Gathered cluster(3, 6);
  cluster.settle();
  cluster.view.leaders.zone = "z2";
  cluster.member(2).just_returned = true;
  EXPECT_EQ(cluster.settle(), 0U);
  cluster.member(2).just_returned = false;
  cluster.settle();
  EXPECT_EQ(cluster.leaders(), Numbers{2});
}

TEST(Gathering, PinnedAndPausedLeadersStay) {
  Gathered cluster(3, 6);
  cluster.settle();
  cluster.at(0).leader = cluster.at(1).leader = cluster.at(2).leader = NodeId(2);
  cluster.at(0).keeps_leader = cluster.at(1).keeps_leader = cluster.at(2).paused = true;
  EXPECT_EQ(cluster.settle(), 0U);
}

TEST(Gathering, SixMembersNeedTwoLeadersInOneZone) {
  Gathered cluster(6, 18);
  cluster.view.leaders.zone = "z2";
  cluster.settle();
  EXPECT_EQ(cluster.leaders(), (Numbers{2, 5}));
}

TEST(Gathering, AmongManyPartitionsOnlyThoseInUseGather) {
  Gathered cluster(3, 1000);
  cluster.at(1).requests_per_second = 1;
  EXPECT_EQ(cluster.settle(), 1U);
}

TEST(Gathering, LoadSpreadsAtOnceAndGathersOnlyAfterACalmPeriod) {
  Gathered cluster(3, 15);
  cluster.settle();
  cluster.member(1).stays_busy = true;
  cluster.member(3).presence = Presence::kDown;
  cluster.settle();
  EXPECT_EQ(cluster.view.leaders.pressure, Pressure::kLoad);
  EXPECT_EQ(cluster.leaders(), (Numbers{1, 2}));
  cluster.member(1).stays_busy = false;
  cluster.member(1).load.busy_percent = cluster.member(2).load.busy_percent = 30;
  EXPECT_EQ(cluster.settle(/*is_calm=*/true), 0U);
  cluster.member(2).load.busy_percent = 20;
  EXPECT_EQ(cluster.settle(/*is_calm=*/false), 0U);
  cluster.settle(/*is_calm=*/true);
  EXPECT_EQ(cluster.leaders(), Numbers{1});
}

TEST(Gathering, ABusyFollowerSpreadsNothing) {
  Gathered cluster(3, 6);
  cluster.settle();
  cluster.member(2).stays_busy = true;
  EXPECT_EQ(cluster.settle(), 0U);
}

TEST(Gathering, EphemeralKeysThatWouldNotFitStay) {
  Gathered cluster(3, 3);
  cluster.set_ephemeral(1, kMovedEphemeralBytesMax + 1);
  cluster.set_ephemeral(2, kMebibyte);
  cluster.member(1).load.ephemeral_bytes_max = kMebibyte;
  EXPECT_EQ(cluster.settle(), 0U);
  cluster.member(1).load.ephemeral_bytes_max = 100 * kMebibyte;
  const std::vector<Step> steps = plan(cluster.view, cluster.policy);
  ASSERT_EQ(steps.size(), 1U);
  EXPECT_EQ(steps[0].partition, PartitionId(2));
  EXPECT_GT(steps[0].ephemeral_bytes_max, kMebibyte);
}

TEST(Gathering, LargeEphemeralStoresLeaveWhileTheyCan) {
  Gathered cluster(3, 15);
  cluster.settle();
  cluster.set_ephemeral(14, 7 * kMebibyte);
  EXPECT_EQ(cluster.settle(), 0U);
  cluster.set_ephemeral(15, 7 * kMebibyte);
  cluster.settle(/*is_calm=*/true);
  EXPECT_EQ(cluster.view.leaders.pressure, Pressure::kEphemeralKeys);
  EXPECT_NE(cluster.at(14).leader, cluster.at(15).leader);
}

TEST(Gathering, OtherMembersHelpToSendTheCopiesOfARepair) {
  Gathered cluster(6, 36);
  for (Partition& each : cluster.view.partitions) each.bytes = 100 * kMebibyte;
  cluster.settle();
  cluster.member(2).presence = Presence::kLost;
  cluster.settle();
  EXPECT_GT(cluster.leaders().size(), 2U);
}

TEST(Gathering, RandomClustersComeToRest) {
  for (uint64_t seed = 1; seed <= 300 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    RandomStream random(seed, "gathering");
    Gathered cluster(random.between(3, 12), random.between(1, 40));
    if (random.chance(1, 2)) cluster.view.leaders.zone = "z1";
    for (int change = 0; change < 5; ++change) {
      for (Member& each : cluster.view.members) {
        each.presence = random.chance(1, 8) ? Presence::kAway : Presence::kUp;
        each.has_slow_disk = random.chance(1, 8);
        each.just_returned = random.chance(1, 8);
        each.stays_busy = random.chance(1, 12);
        each.load.busy_percent = each.stays_busy ? kBusyPercent : 0;
      }
      for (size_t id = 1; id < cluster.view.partitions.size(); ++id) {
        cluster.at(id).keeps_leader = random.chance(1, 10);
        cluster.set_ephemeral(id, random.chance(1, 20) ? random.below(20 * kMebibyte) : 0);
      }
      cluster.settle(random.chance(1, 2));
      EXPECT_EQ(cluster.settle(), 0U);
    }
  }
}

}  // namespace
}  // namespace kahuna::placement
