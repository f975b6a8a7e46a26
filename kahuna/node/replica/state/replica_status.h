// The replicas' part of a node's status.
#pragma once

#include <string>

#include "kahuna/raft/replica.h"

namespace kahuna::node {

struct ReplicaStatus {
  raft::Status raft;
  LogTime log_time;     // applied; 0 while there is no state
  bool shared = false;  // another replica votes, and therefore has a state
};

// A damaged log, or a lost state that no leader can send.
struct Damage {
  PartitionId partition;
  std::string text;
  bool stopped = false;  // no replica can lead until one with the lost data is back
};

}  // namespace kahuna::node
