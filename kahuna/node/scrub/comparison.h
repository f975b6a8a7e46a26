// Compares the replicas of each partition that this node leads (docs/guides/repair.md#replicas-that-differ).
// The leader proposes an entry, each replica hashes its state at that index, and this node polls them.
//
//   CMP1 only hashes of one index are compared, so a replica that lags raises no alarm;
//   CMP2 a replica that is down, or has missed the index, counts as "not compared";
//   CMP3 a difference stays on record until a later run compares all replicas, or leads no more.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kahuna/node/loops/shards.h"
#include "kahuna/node/routing/service.h"

namespace kahuna::node {

class ReplicaComparison {
 public:
  // A replica has so long to apply the entry. The hash itself may take longer.
  static constexpr Duration kApplyTimeout = Duration::seconds(3);

  struct Report {
    size_t compared = 0;    // partitions, on all their replicas
    size_t incomplete = 0;  // ... and on fewer (CMP2)
    std::vector<std::string> differences;
  };

  // All outlive it. `name_of` gives the name of a member.
  ReplicaComparison(Host& host, Shards& shards, Service& service,
                    std::function<std::string(NodeId)> name_of)
      : clock_(*host.clock), shards_(shards), service_(service), name_of_(std::move(name_of)) {}

  void on_hashed(const ReplicaHashed& event) { hashes_[event.partition] = event; }
  // Answers the body of another node's kScrubRequest.
  std::string answer(std::string_view question) const;

  Report run(Suspend s);
  size_t differing_partitions() const { return differing_.size(); }

 private:
  using Hashes = std::map<std::string, std::vector<NodeId>>;  // the nodes with each hash

  std::map<PartitionId, std::vector<NodeId>> led_partitions(Suspend s);
  Result<Index> request_hash(Suspend s, PartitionId id);
  Hashes collect(Suspend s, PartitionId id, Index index, std::vector<NodeId> nodes);
  std::string ask(Suspend s, NodeId node, const std::string& question);
  std::string describe(PartitionId id, Index index, const Hashes& hashes) const;

  Clock& clock_;
  Shards& shards_;
  Service& service_;
  const std::function<std::string(NodeId)> name_of_;
  std::map<PartitionId, ReplicaHashed> hashes_;  // the latest of each replica here
  std::set<PartitionId> differing_;
};

}  // namespace kahuna::node
