// The planner, against a cluster that carries out every step before the next plan.
#include "kahuna/placement/plan.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "runtime/random.h"

namespace kahuna::placement {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
using Kind = Step::Kind;

Nodes ids(std::initializer_list<uint64_t> numbers) {
  return {numbers.begin(), numbers.end()};
}

struct Model {
  // The first three members hold everything, and the first one leads it.
  Model(size_t members, size_t partitions, uint64_t bytes) {
    for (size_t i = 1; i <= members; ++i)
      view.members.push_back({NodeId(i), "n" + std::to_string(i)});
    for (size_t i = 0; i <= partitions; ++i) {
      view.partitions.push_back(
          {.id = PartitionId(i), .factor = 3, .bytes = bytes, .keeps_start = true});
      put(at(i), i == 0 ? Nodes() : ids({1, 2, 3}));
    }
  }
  Partition& at(size_t place) { return view.partitions[place]; }
  Member& member(size_t number) { return view.members[number - 1]; }

  void put(Partition& partition, Nodes nodes) {
    partition.recorded = nodes;
    if (nodes.empty())
      for (size_t i = 1; i <= std::min(view.members.size(), kFactorMax); ++i) nodes.emplace_back(i);
    partition.wanted = partition.voters = nodes;
    if (!has(nodes, partition.leader)) partition.leader = nodes.front();
  }

  void apply(const Step& step) {
    const auto its = std::ranges::find(view.partitions, step.partition, &Partition::id);
    ++counts[step.kind];
    if (step.kind == Kind::kPlace) {
      const Nodes before = its->voters;
      const NodeId sender = its->leader;
      put(*its, step.nodes);
      EXPECT_GE(its->voters.size(), std::min(before.size(), its->factor));
      if (!its->id || its->bytes <= kLightBytes || std::ranges::includes(before, its->voters))
        return;
      EXPECT_TRUE(senders.insert(sender).second);
      for (const NodeId node : its->voters)
        EXPECT_TRUE(has(before, node) || receivers.insert(node).second);
      return;
    }
    if (step.kind == Kind::kLead) {
      EXPECT_TRUE(has(its->voters, step.nodes.at(0)));
      its->leader = step.nodes[0];
    } else if (step.kind == Kind::kMerge) {
      std::prev(its)->bytes += its->bytes;
      view.partitions.erase(its);
    } else {
      its->bytes /= 2;
      its->requests_per_second /= 2;
      Partition child = *its;
      child.id = PartitionId(100'000 - view.room--);
      child.keeps_start = false;
      view.partitions.insert(std::next(its), child);
    }
  }

  void settle() {
    for (int round = 0; round < 5000; ++round) {
      const std::vector<Step> steps = plan(view, policy);
      if (steps.empty()) return;
      std::set<PartitionId> touched;
      senders = receivers = {};
      ++rounds;
      for (const Step& step : steps) {
        ASSERT_TRUE(touched.insert(step.partition).second);
        ASSERT_FALSE(step.reason.empty());
        apply(step);
      }
    }
    FAIL() << "steps never end: " << plan(view, policy).at(0).reason;
  }

  // The least and the most over all members.
  template <class Amount>
  std::pair<double, double> spread(Amount amount) const {
    std::vector<double> sums(view.members.size());
    for (const Partition& each : view.partitions)
      for (const NodeId node : each.voters)
        sums[node.value() - 1] += each.id ? double(amount(each, node)) : 0;
    return {std::ranges::min(sums), std::ranges::max(sums)};
  }
  double bytes_ratio() const {
    const auto [least, most] = spread([](const Partition& each, NodeId) { return each.bytes; });
    return most / least;
  }

  View view{.room = 10'000};
  Policy policy{.balances = true,
                .little_bytes = 32 * kMiB,
                .split_bytes = 512 * kMiB,
                .split_requests_per_second = 1000,
                .merge_bytes = kMiB / 4};
  std::map<Kind, size_t> counts;
  std::set<NodeId> senders, receivers;  // of large copies, in the present round
  size_t rounds = 0;
};

TEST(Plan, DoesNothingUnderThePolicyThatIsOff) {
  Model model(5, 16, 1000 * kMiB);
  EXPECT_TRUE(plan(model.view, {}).empty());
}

TEST(Plan, ThreeNewMembersGetHalfWithoutASpareMove) {
  Model model(6, 16, 128 * kMiB);
  model.settle();
  EXPECT_EQ(model.bytes_ratio(), 1);
  EXPECT_EQ(model.counts[Kind::kPlace], 24u + 1);  // and meta
  EXPECT_EQ(model.at(0).voters.size(), kMetaVotersMax);
  EXPECT_LE(
      model.spread([](const Partition& each, NodeId node) { return each.leader == node; }).second,
      4);
}

TEST(Plan, CountsReplicasWhileThereIsLittleData) {
  Model model(4, 16, 0);
  model.at(1).bytes = 100'000;
  model.settle();
  EXPECT_EQ(model.spread([](const Partition&, NodeId) { return 1; }), std::pair(12.0, 12.0));
}

TEST(Plan, SplitsAPartitionThatIsTooCoarseForBalance) {
  Model model(5, 1, 400 * kMiB);
  model.settle();
  EXPECT_LE(model.bytes_ratio(), 1.2);
  EXPECT_LE(model.view.partitions.size(), 20u);
}

TEST(Plan, ErrorsOfEstimatesMoveNothing) {
  Model model(6, 16, 128 * kMiB);
  model.settle();
  RandomStream random(1, "noise");
  for (int i = 0; i < 100; ++i) {
    for (Partition& each : model.view.partitions) each.bytes = random.between(120, 136) * kMiB;
    ASSERT_TRUE(plan(model.view, model.policy).empty());
  }
}

TEST(Plan, WaitsForTheCopyUnderWayUntilItIsOverdue) {
  Model model(5, 16, 100 * kMiB);
  model.at(1).recorded = model.at(1).wanted = ids({1, 2, 4});
  model.at(1).moving = true;
  EXPECT_TRUE(plan(model.view, model.policy).empty());
  model.at(1).overdue = true;
  EXPECT_EQ(plan(model.view, model.policy).size(), 1u);
}

TEST(Plan, GivesUpAMoveToAMemberThatIsDown) {
  Model model(5, 1, 100 * kMiB);
  model.at(1).recorded = model.at(1).wanted = ids({1, 2, 4});
  model.at(1).moving = true;
  model.member(4).presence = Presence::kAway;
  EXPECT_TRUE(plan(model.view, model.policy).empty());
  model.member(4).presence = Presence::kDown;
  EXPECT_EQ(plan(model.view, model.policy).at(0).reason, "placed on n1,n2,n3: n4 is down");
}

TEST(Plan, ReplacesALostMemberOnlyWhenAnotherTakesItsPlace) {
  Model model(4, 1, kMiB);
  model.member(3).presence = Presence::kDown;
  EXPECT_TRUE(plan(model.view, {}).empty());
  model.member(3).presence = Presence::kLost;
  EXPECT_EQ(plan(model.view, {}).at(0).nodes, ids({1, 2, 4}));
  model.member(4).takes_replicas = false;
  EXPECT_TRUE(plan(model.view, {}).empty());
}

TEST(Plan, RecordsTheStandInOfARemovedMember) {
  Model model(3, 1, kMiB);
  model.at(1).recorded = ids({1, 2, 77});
  EXPECT_EQ(plan(model.view, {}).at(0).reason, "placed on n1,n2,n3: a member was removed");
}

TEST(Plan, DrainsAClusterWithoutAFactorAndUndoesIt) {
  Model model(4, 4, kMiB);
  for (Partition& each : model.view.partitions) each.factor = 0;
  model.member(1).drained = true;
  model.settle();
  for (const Partition& each : model.view.partitions) EXPECT_EQ(each.voters, ids({2, 3, 4}));
  model.member(1).drained = false;
  model.settle();
  for (const Partition& each : model.view.partitions) EXPECT_TRUE(each.recorded.empty());
}

TEST(Plan, LeavesTheChoicesOfOperatorsAndSlowDisksAlone) {
  Model model(5, 8, 100 * kMiB);
  for (Partition& each : model.view.partitions) each.keeps_replicas = each.keeps_leader = true;
  EXPECT_TRUE(plan(model.view, model.policy).empty());
  for (Partition& each : model.view.partitions) each.keeps_leader = false;
  model.member(2).takes_leaders = false;
  model.settle();
  EXPECT_EQ(model.counts[Kind::kLead], 4u);
  for (const Partition& each : model.view.partitions) EXPECT_NE(each.leader, NodeId(2));
}

TEST(Plan, SplitsABusyPartitionAndSpreadsItsLeaders) {
  Model model(3, 1, kMiB);
  model.at(1).requests_per_second = 1500;
  model.at(1).refuses = true;
  EXPECT_TRUE(plan(model.view, model.policy).empty());
  model.at(1).refuses = false;
  model.settle();
  ASSERT_EQ(model.counts[Kind::kSplitByLoad], 1u);
  EXPECT_NE(model.at(1).leader, model.at(2).leader);
}

TEST(Plan, AmongManyPartitionsMovesOnlyTheLeadersInUse) {
  Model model(3, 1000, 0);
  for (const size_t place : {1u, 2u, 3u}) model.at(place).requests_per_second = 1;
  model.settle();
  EXPECT_EQ(model.counts[Kind::kLead], 2u);
}

TEST(Plan, SplitsNoFurtherThanThereIsRoom) {
  Model model(3, 8, 1000 * kMiB);
  model.view.room = 3;
  model.settle();
  EXPECT_EQ(model.counts[Kind::kSplitBySize], 3u);
}

TEST(Plan, MergesOnlySmallIdlePartitionsThatWereSplitOff) {
  Model model(3, 6, 100);
  for (Partition& each : model.view.partitions) each.idle = true;
  for (const size_t place : {3u, 4u, 5u, 6u}) model.at(place).keeps_start = false;
  model.at(4).bytes = kMiB;
  model.at(5).idle = false;
  model.settle();
  EXPECT_EQ(model.counts[Kind::kMerge], 1u);
  EXPECT_EQ(model.at(3).id, PartitionId(4));
}

TEST(Plan, AThousandPartitionsSpreadOverTwentyFiveMembers) {
  Model model(25, 1000, 0);
  model.policy.little_bytes = 0;
  RandomStream random(1, "sizes");
  for (Partition& each : model.view.partitions) each.bytes = random.below(kLightBytes);
  model.settle();
  EXPECT_LE(model.bytes_ratio(), 1.2);
  EXPECT_LE(model.counts[Kind::kPlace], 3000u);
}

TEST(Plan, ManyMembersRepairTogetherBesideAnEmptyOne) {
  for (size_t lost = 1; lost <= 24; lost += 5) {
    Model model(24, 480, 300 * kMiB);
    // Splits alone leave a few sets of members with all the same partitions.
    for (uint64_t i = 1; i <= 480 && lost % 2 == 0; ++i)
      model.put(model.at(i), ids({i % 8 + 1, i % 8 + 9, i % 8 + 17}));
    model.settle();
    model.policy.balances = false;
    model.view.members.push_back({NodeId(25), "n25"});
    model.member(lost).presence = Presence::kLost;
    for (Partition& each : model.view.partitions)
      if (each.leader == NodeId(lost)) each.leader = each.voters[each.voters[0] == each.leader];
    model.counts = {};
    model.rounds = 0;
    model.settle();
    EXPECT_GE(model.counts[Kind::kPlace], 5 * model.rounds) << lost;
  }
}

TEST(Plan, RandomClustersConverge) {
  for (uint64_t seed = 1; seed <= 200 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    RandomStream random(seed, "cluster");
    Model model(random.between(4, 12), random.between(1, 20), 0);
    const uint64_t zones = random.below(2) * random.between(1, 4), factor = random.between(1, 3);
    const bool drains = random.chance(1, 3);
    model.member(1).drained = drains;
    std::set<std::string> open_zones;
    for (Member& each : model.view.members) {
      if (zones > 0) each.zone = std::to_string(random.below(zones));
      if (!each.drained) open_zones.insert(each.zone);
    }
    for (Partition& each : model.view.partitions) {
      each.factor = factor;
      each.bytes = random.below(1000 * kMiB) >> random.below(12);
      each.requests_per_second = random.below(2) * random.below(1500);
      each.idle = each.requests_per_second == 0;
    }
    model.at(1).bytes = 2000 * kMiB;
    model.settle();
    for (const Partition& each : model.view.partitions) {
      EXPECT_FALSE(drains && has(each.voters, NodeId(1)));
      if (each.is_meta()) continue;
      std::set<std::string> its_zones;
      for (const NodeId node : each.voters) its_zones.insert(model.member(node.value()).zone);
      EXPECT_EQ(each.voters.size(), factor);
      EXPECT_EQ(its_zones.size(), std::min<size_t>(factor, open_zones.size()));
      EXPECT_LE(each.bytes, model.policy.split_bytes);
    }
    if (zones == 0 && !drains) {
      EXPECT_LE(model.bytes_ratio(), 1.2);
    }
  }
}

}  // namespace
}  // namespace kahuna::placement
