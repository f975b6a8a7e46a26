// Compares each confirmed read with the true state of its partition, at the moment of its answer.
// A history shows a stale read only if a client has just overwritten that very key.
//
//   RDC1 the read sees every entry that any replica had applied when it reached the leader;
//   RDC2 if a follower's word has confirmed it, that moment is the one at which the follower spoke.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "kahuna/node/api/reading.h"
#include "sim/cluster/observers/cluster_applies.h"

namespace kahuna::sim {

class ReadChecker {
 public:
  // `applies` outlives it.
  explicit ReadChecker(const AppliedEntries& applies) : applies_(applies) {}

  void on_confirmation(const raft::Confirmation& by) {
    confirmed_[{by.follower.node, by.group, by.term}] = applies_.highest(by.group);
  }
  void on_read(size_t node, const node::ReadRequest& request, uint64_t token);
  // Returns the violation. `applied` is none if the read has failed.
  std::optional<std::string> on_read_end(size_t node, PartitionId group, uint64_t token,
                                         std::optional<Index> applied);

 private:
  const AppliedEntries& applies_;
  // At the follower's last word in that term. A follower and its leader are a majority, so no other
  // leader has committed anything while both stay in the term.
  std::map<std::tuple<NodeId, PartitionId, Term>, Index> confirmed_;
  std::map<std::tuple<size_t, PartitionId, uint64_t>, Index> needed_;  // by node and token
};

}  // namespace kahuna::sim
