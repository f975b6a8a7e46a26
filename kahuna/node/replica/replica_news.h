// The values by which replicas and the home loop tell each other of splits, merges and moves.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/cluster/roster.h"
#include "kahuna/partition/state_machine.h"
#include "kahuna/raft/configuration.h"

namespace kahuna::node {

// The word of meta on one partition, for its replica here.
struct Placement {
  Wanted wanted;  // no voters: the group stays as it is
  std::optional<partition::Descriptor>
      recorded;           // as in meta's map, where it ends at the next partition on record
  bool absorbed = false;  // the partition has ended
};

// The engine has the state of a child that a split has made.
struct Birth {
  partition::Reshaped split;
  bool campaigns = false;  // the parent is led here
  PartitionId parent = {};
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
};

// Runs on the home loop.
class ReplicaNews {
 public:
  virtual ~ReplicaNews() = default;
  // A replica here has reached that descriptor.
  virtual void on_described(const partition::Descriptor& descriptor) = 0;
  virtual void on_born(Birth birth) = 0;
  // A replica here is in another one's way, and its partition was absorbed.
  virtual void on_absorbed(PartitionId partition) = 0;
  // A frozen partition is led here. Told again while it lasts.
  virtual void on_frozen(const partition::Descriptor& descriptor) = 0;
  // A partition has begun to be led here, or its leader here has applied another range or other members.
  virtual void on_shape() = 0;
  // This node's replica of meta has written a record of the map; an empty key: it has a whole new state.
  virtual void on_map_record(const std::string& key) = 0;
};

}  // namespace kahuna::node
