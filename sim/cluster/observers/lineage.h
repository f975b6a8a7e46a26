// Checks splits and merges. It tracks the true partitions of a run, as shown by the first replica
// that applies each entry.
//
//   LNG1 the living partitions tile the space, and a position's owner changes only to a higher generation;
//   LNG2 no id is used twice;
//   LNG3 a frozen partition has no intents and writes nothing. Only a frozen partition is absorbed, and it stays frozen;
//   LNG4 at equal index all replicas have the same range, and all are frozen or none is;
//   LNG5 all replicas of a child begin with the same state;
//   LNG6 the states on one node do not overlap;
//   LNG7 no voter of a living partition is vacated.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/partition/state/state_machine.h"
#include "kahuna/raft/configuration.h"

namespace kahuna::sim {

// A move is a change of the voters of a user partition.
struct RepartitionCounts {
  uint64_t splits = 0, merges = 0, moves = 0;
};

class Lineage {
 public:
  using Wrong = std::optional<std::string>;  // the text of a violation

  struct Shape {
    partition::Descriptor range;
    bool frozen = false;
    friend bool operator==(const Shape&, const Shape&) = default;
  };
  // A replica's state after an entry.
  struct Look {
    Index index;
    const partition::Descriptor& range;
    bool frozen = false;
    const partition::RangeChange* range_change = nullptr;
    bool is_active = false;  // the entry has written, or the state has intents
  };
  struct Life {
    std::map<Index, Shape> shapes;  // from that index on; the first is the base of the log
    raft::Configuration members;
    Index applied;  // by any replica
    bool absorbed = false;
    std::optional<uint64_t> first_digest = {};

    Index base() const { return shapes.begin()->first; }
    const partition::Descriptor& range() const { return shapes.rbegin()->second.range; }
    bool frozen() const { return shapes.rbegin()->second.frozen; }
  };

  explicit Lineage(const std::vector<partition::Descriptor>& founded);

  void found(const raft::Configuration& founders);
  // Comes before applied() of the same entry.
  void configured(PartitionId id, Index index, raft::Configuration members);
  Wrong applied(size_t node, const Look& look);
  // The replica goes on from a state of its engine, of a snapshot or of a split.
  Wrong holds(size_t node, const Look& look);
  Wrong begins_with(size_t node, PartitionId child, uint64_t digest);
  Wrong vacated(size_t node, NodeId member, PartitionId id);
  void lost_state(size_t node, PartitionId id) { held_[node].erase(id); }
  void restarted(size_t node) { held_.erase(node); }

  const std::map<PartitionId, Life>& lives() const { return lives_; }
  const Life& life(PartitionId id) const { return lives_.at(id); }
  std::vector<PartitionId> living() const;  // ascending; meta is the first
  PartitionId owner_of(const std::string& position) const;
  const RepartitionCounts& counts() const { return counts_; }

 private:
  Wrong advance(Life& life, const Look& look);
  Wrong split(const Life& parent, const Look& look);
  Wrong absorb(const Life& left, const Look& look);

  std::map<PartitionId, Life> lives_;
  std::map<std::string, PartitionId> starts_;                            // of the living partitions
  std::map<size_t, std::map<PartitionId, partition::Descriptor>> held_;  // by node
  RepartitionCounts counts_;
};

}  // namespace kahuna::sim
