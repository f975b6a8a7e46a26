// Records which replica may write which positions of this node's engine. Replicas lag behind each other, so
// their descriptors may overlap for a while. Their claims never overlap.
//
//   OWN1 a replica writes records only inside its claim, and the engine has no records outside of all claims;
//   OWN2 a claim grows before the first write, and shrinks after the engine has taken the batch that empties the
//        rest;
//   OWN3 no claim grows into a range where the engine has held a later generation (E7 of engine.h).
//
// All loops of a node share it. It has a mutex, and is off the path of requests.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/state/state_machine.h"

namespace kahuna::node {

// The partitions of which an engine has a descriptor or a mark, ascending by id. `founded` is ascending too.
Result<std::vector<partition::Descriptor>> stored_descriptors(
    engine::Engine& engine, const std::vector<partition::Descriptor>& founded);

class RangeOwners {
 public:
  // Derives the claims from the engine's rows, before any replica runs.
  Result<> load(engine::Engine& engine, const std::vector<partition::Descriptor>& stored);

  struct Verdict {
    bool granted = false;
    bool outdated = false;  // a later generation is here, or was: it will never be granted
    std::vector<PartitionId> absorbed = {};  // blocking replicas whose partitions have ended
  };
  // Extends the partition's claim to that range.
  Verdict claim(const partition::Descriptor& descriptor);
  void narrow(const partition::Descriptor& descriptor);
  // Gives the right part of the parent's claim to the child. The child's claim() is refused until
  // child_opened().
  void split(const partition::Descriptor& parent, const partition::Descriptor& child);
  void child_opened(const partition::Descriptor& child);
  void vacate(const partition::Descriptor& claim);

  // A child has a log that begins behind `split`, and no state: a crash has taken the split from the engine.
  void expect_child(PartitionId child, Index split);
  std::map<PartitionId, Index> expected_children() const;

  bool has(const partition::Descriptor& descriptor) const;  // that partition has a claim
  std::vector<partition::Descriptor> claims() const;

 private:
  struct Claim {
    partition::Descriptor range;
    bool unopened = false;
  };
  mutable std::mutex mutex_;
  std::map<std::string, Claim> claims_;  // by start
  std::map<PartitionId, partition::Descriptor> vacated_;
  std::map<PartitionId, Index> expected_;
};

// Returns `later` with the greater of both ends.
partition::Descriptor widened(partition::Descriptor later, const partition::Descriptor& earlier);

}  // namespace kahuna::node
