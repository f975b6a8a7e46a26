// The census holds the placer's knowledge of members and partitions, from load reports and connections. It turns
// elapsed times into the flags of a placement::View. Nothing is stored: a new leader of meta collects all reports
// again, and all timeouts restart.
#pragma once

#include "kahuna/node/balancer/ledger.h"
#include "kahuna/node/balancer/report.h"
#include "kahuna/placement/policy.h"
#include "kahuna/placement/survey.h"
#include "kahuna/placement/view.h"

namespace kahuna::node {

placement::Nodes nodes_of(const std::vector<ReplicaId>& replicas);

class Census {
 public:
  // In paces (placement::Policy::pace).
  static constexpr int64_t kDownPaces = 10, kLostPaces = 300;  // placement::Presence
  static constexpr int64_t kRatePaces = 10;                    // requests are counted over so long
  static constexpr int64_t kCalmPaces = 30;  // after a move, an election, or a member's return
  static constexpr int64_t kOverduePaces = 600;
  static constexpr int64_t kBusyPaces = 10;   // placement::Member::stays_busy
  static constexpr int64_t kHurryPaces = 10;  // placement::View::is_hurried
  // After an election. Meanwhile an operator's pin arrives, and the leader reports its ephemeral keys.
  static constexpr int64_t kSettlePaces = 2;

  struct Observation {
    Shape shape;
    NodeId leader;
    Time used_at;
    Time replicas_calm_at, leader_calm_at;
    std::optional<Time> moving_since;
    Time counted_at;
    uint64_t counted = 0, requests_per_second = 0;
    Time settled_at;                       // kSettlePaces after the election
    bool left_a_live_leader = false;       // in that election
    uint64_t carried_ephemeral_bytes = 0;  // of the leader before

    // The placer maintains these.
    bool has_request = false;
    Time next_request_at, refuses_until;
    Time paused_until;   // after a hand-over
    int refusals = 0;    // in a row
    std::string reason;  // for the last requested split or merge
    PartitionId child;   // for a split of this generation
    bool child_is_pinned = false;
  };

  // All outlive it.
  Census(Clock& clock, const placement::Policy& policy, const PartitionMap& map)
      : clock_(clock), policy_(policy), map_(map) {}

  // Both return whether more than bytes and requests has changed. `up` includes this node.
  bool take(Report report);
  bool update_members(const Roster& member_list, const std::vector<NodeId>& up);
  void forget_absorbed();
  // Orders::leaders has changed, so the pauses after earlier hand-overs end.
  void on_new_leader_policy();

  // The members that are up and have sent no full report since they came up.
  std::vector<NodeId> unreported() const;
  bool is_up(NodeId node) const;
  // As the members have reported them, in order.
  std::set<std::string> zones() const;
  // Some partition's pause after an election ends soon, or has just ended.
  bool has_new_leaders() const { return clock_.now() < settled_at_ + policy_.pace; }
  Observation* find(PartitionId id);  // null: no leader has reported it
  // A split, a merge or a hand-over is under way, or not yet recorded in meta.
  bool is_busy(const Observation& observation) const;
  size_t room() const;  // for more partitions

  placement::View view(const Orders& orders, size_t founded);
  // A page of the survey, from that position on.
  std::string survey(const Orders& orders, const std::string& cursor);

 private:
  struct MemberStatus {
    bool up = false, has_reported = false;
    Time since;  // when `up` last changed
    Condition condition = {};
    bool has_returned = false;  // it came up under this placer
    Time disk_calm_at = {};     // after its disk was full or hung
    placement::NodeLoad load = {};
    std::optional<Time> busy_since = {};
  };
  bool take(NodeId leader, Shape shape);
  bool has_passed(Time since, int64_t paces) const {
    return clock_.now() - since >= policy_.pace * paces;
  }
  placement::Member member_of(const RosterMember& member, const Orders& orders) const;
  placement::Partition partition_of(PartitionId id, const Orders& orders);
  bool is_hurried() const { return clock_.now() < hurried_until_; }
  placement::Survey::Leaders survey_of(const placement::Leaders& leaders) const;
  std::vector<std::string> names_of(const placement::Nodes& nodes) const;

  Clock& clock_;
  const placement::Policy& policy_;
  const PartitionMap& map_;
  Roster member_list_;
  std::map<NodeId, MemberStatus> members_;  // one for each member
  std::map<PartitionId, Observation> observations_;
  Time hurried_until_, settled_at_;  // the latter is the latest of all observations
};

}  // namespace kahuna::node
