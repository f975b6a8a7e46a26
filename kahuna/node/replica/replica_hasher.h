// Hashes the state of a replica at each entry that requests it, and publishes ReplicaHashed
// (../scrub/comparison.h). All hashes of a loop together read at the rate of the scrub.
#pragma once

#include <deque>

#include "kahuna/node/replica/options.h"
#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/partition/state/state_hash.h"

namespace kahuna::node {

class ReplicaHasher {
 public:
  static constexpr size_t kJobsMax = 32, kSliceBytes = size_t{128} << 10;

  // All outlive it.
  ReplicaHasher(Host& host, GroupTable& groups, const ReplicaOptions& options)
      : clock_(*host.clock), groups_(groups), options_(options) {}

  // Proposes the entry, and returns its index. Fails unless this replica leads.
  Result<Index> request(PartitionId id);
  static bool is_request(const raft::Entry& entry) {
    return entry.kind == raft::EntryKind::kNoop && entry.payload.size() > 0;
  }
  void on_applied(Group& group, const raft::Entry& request);

 private:
  struct Job {
    PartitionId partition;
    Index index;
    std::unique_ptr<partition::StateHash> hash;
  };
  void work();

  Clock& clock_;
  GroupTable& groups_;
  const ReplicaOptions& options_;
  std::deque<Job> jobs_;  // they take turns, so a large partition delays no small one
  Timer timer_{clock_};
};

}  // namespace kahuna::node
