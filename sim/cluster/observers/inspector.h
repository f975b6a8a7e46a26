// Answers questions about the replicas of all nodes: whether they are at rest, equal, in their
// places, or excused by damage. It has no state.
#pragma once

#include "sim/cluster/injectors/disk_faults.h"
#include "sim/cluster/observers/lineage.h"

namespace kahuna::sim {

class Inspector {
 public:
  static constexpr size_t kSafeVoters = 3;  // a group of so many can lose one

  Inspector(World& world, const ClusterOptions& options, const WorkloadState& workload,
            RunState& run, const Nodes& nodes, const Members& members, const DiskFaults& disks,
            const Lineage& lineage)
      : world_(world),
        options_(options),
        workload_(workload),
        run_(run),
        nodes_(nodes),
        members_(members),
        disks_(disks),
        lineage_(lineage) {}

  // A key in each of the partitions, but for narrow ones that splits have made.
  std::vector<std::string> keys_in(const std::vector<PartitionId>& partitions) const;
  PartitionId partition_of(std::string_view key) const;
  bool all_booted(const std::vector<size_t>& nodes) const;
  // User partitions that a majority of all replicas hosts on those nodes, which have booted, and
  // whose logs are whole or can become so. A replica that is not hosted by a node that boots is
  // reported.
  std::vector<PartitionId> hosted_by(const std::vector<size_t>& nodes);
  // Damaged logs on those nodes are whole again, or cannot become so: see beyond_repair().
  bool repaired(const std::vector<size_t>& nodes) const;
  // Replicas on those nodes hold the same rows. The text says what differs.
  std::optional<std::string> differences(const std::vector<size_t>& nodes,
                                         const std::vector<PartitionId>& partitions);
  // Nothing is in flight in those partitions: logs are equal, committed and applied to their end.
  bool settled(const std::vector<size_t>& nodes, const std::vector<PartitionId>& partitions) const;
  std::string describe() const;
  // Node::open_work(), and the intents of its replicas. The node has booted.
  std::vector<std::pair<std::string_view, size_t>> open_work(size_t node) const;
  // Every node that was not lost is a member, and all partitions have exactly the members as
  // voters, and learners.
  bool members_settled() const;
  // No command has left a partition, or can leave one, with too few voters to lose a node.
  bool can_spare_a_node() const;
  // The first thing that is not at rest on the healed nodes: a map that differs from the truth, a
  // frozen partition, members that meta does not want, or rows without a replica.
  std::optional<std::string> misplaced() const;
  // Some node has not yet repaired a garbled write, for which it may need all other voters.
  bool has_garbled_log() const;
  // Some disk has lost anything at all.
  bool is_harmed() const;
  // Some node says that damage keeps it from serving: it refused to start, or a log or a state of
  // its is not whole.
  bool reports_damage() const;
  // Some partition has to wait for ever, and with it those who are to leave: see beyond_repair().
  bool waits_for_lost_data() const;

 private:
  // The node is to have a replica, by the members that the partition has applied.
  bool belongs(size_t node, PartitionId id) const;
  bool is_as_wanted(PartitionId id, const std::vector<NodeId>& named) const;
  std::optional<std::string> misplaced(size_t node) const;
  // A log or a state on these nodes has lost what none of them holds intact, and too few of the
  // others are whole to settle it without that replica: rightly, the partition waits.
  bool beyond_repair(PartitionId id, const std::vector<size_t>& nodes) const;
  const Nodes::Slot* machine_of(NodeId id) const;  // may be null

  World& world_;
  const ClusterOptions& options_;
  const WorkloadState& workload_;
  RunState& run_;
  const Nodes& nodes_;
  const Members& members_;
  const DiskFaults& disks_;
  const Lineage& lineage_;
};

}  // namespace kahuna::sim
