// The values that replicas and the balancer exchange: a partition's wanted members, and its present shape.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/cluster/roster.h"
#include "kahuna/partition/state/state_machine.h"
#include "kahuna/raft/configuration.h"

namespace kahuna::node {

// Meta's record of one partition, for its replica here.
struct Placement {
  Wanted wanted;  // no voters: the group stays as it is
  std::optional<partition::Descriptor>
      recorded;           // as in meta's map, where it ends at the next partition on record
  bool absorbed = false;  // the partition has ended
};

// A partition as its leader sees it.
struct Shape {
  partition::Descriptor descriptor;
  Term term;
  Index applied;  // of two shapes the one with the higher term and index is the later
  raft::Configuration configuration;
  bool settled = false;  // no change of members is under way
  bool frozen = false;
  uint64_t bytes = 0;     // in the engine, about
  uint64_t requests = 0;  // that this replica has served since the node started
  uint64_t ephemeral_bytes = 0;
};

// The conditions of a hand-over for balance. The placer's reports may be out of date.
struct TransferLimits {
  Term term;                         // of the leader for which it was planned
  uint64_t ephemeral_bytes_max = 0;  // the successor has room for so many
};

}  // namespace kahuna::node
