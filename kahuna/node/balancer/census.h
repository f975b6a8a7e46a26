// The placer's knowledge of members and partitions, from reports and connections. It turns times into the flags of a
// placement::View. Nothing of it is stored: a new leader of meta hears all again, and all patience begins anew.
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
  // In paces.
  static constexpr int64_t kDownPaces = 10, kLostPaces = 300;  // placement::Presence
  static constexpr int64_t kRatePaces = 10;                    // requests are counted over so long
  static constexpr int64_t kCalmPaces = 30;  // after a move, an election, or a member's return
  static constexpr int64_t kOverduePaces = 600;

  struct Sighting {
    Shape shape;
    NodeId leader;
    Time used_at;
    Time replicas_calm_at, leader_calm_at;
    std::optional<Time> moving_since;
    Time counted_at;
    uint64_t counted = 0, requests_per_second = 0;

    // The placer's notes.
    bool has_errand = false;
    Time next_errand_at, refuses_until;
    int refusals = 0;    // in a row
    std::string reason;  // for the change of its range that was asked for last
    PartitionId child;   // for a split of this generation
    bool child_is_pinned = false;
  };

  // All outlive it.
  Census(Clock& clock, const placement::Policy& policy, const PartitionMap& map)
      : clock_(clock), policy_(policy), map_(map) {}

  // Both return whether more than bytes and requests has changed. `up` includes this node.
  bool take(Report report);
  bool call_roll(const Roster& roster, const std::vector<NodeId>& up);
  void forget_absorbed();

  // The members that are up and have not reported all since they came.
  std::vector<NodeId> unheard() const;
  bool is_up(NodeId node) const;
  Sighting* find(PartitionId id);  // null: no leader has reported it
  // A split, a merge or a hand-over is under way, or not on record yet.
  bool is_busy(const Sighting& sighting) const;
  size_t room() const;  // for more partitions

  placement::View view(const Orders& orders, size_t founded);
  // A page of the survey, from that position on.
  std::string survey(const Orders& orders, const std::string& cursor);

 private:
  struct Attendance {
    bool up = false, heard = false;
    Time since;  // it is up, or not
    Condition condition = {};
  };
  bool take(NodeId leader, Shape shape);
  bool has_passed(Time since, int64_t paces) const {
    return clock_.now() - since >= policy_.pace * paces;
  }
  placement::Member member_of(const RosterMember& member, const Orders& orders) const;
  placement::Partition partition_of(PartitionId id, const Orders& orders);
  std::vector<std::string> names_of(const placement::Nodes& nodes) const;

  Clock& clock_;
  const placement::Policy& policy_;
  const PartitionMap& map_;
  Roster roster_;
  std::map<NodeId, Attendance> members_;  // of all in the roster
  std::map<PartitionId, Sighting> sightings_;
};

}  // namespace kahuna::node
