// The partition map: a value with the owner of each position. It tiles the whole space without gap
// or overlap. A position belongs to the partition with the greatest start at or below it.
#pragma once

#include <map>
#include <string_view>
#include <vector>

#include "kahuna/partition/format/types.h"

namespace kahuna::partition {

// Descriptors 0..count: the meta partition (id 0) and `count` >= 1 user partitions (ids 1..count)
// that tile everything else without gap or overlap, in order.
std::vector<Descriptor> founding_descriptors(size_t count);

class Map {
 public:
  Map() = default;  // empty: not known yet
  explicit Map(const std::vector<Descriptor>& founded);

  // Adds a past or present descriptor. Order is irrelevant, since the higher generation wins
  // (split_merge.h). Removes the partitions that it has absorbed. A parent stands for its child until
  // the child is learned. False: the descriptor adds nothing. Invalidates references into the map.
  bool learn(const Descriptor& descriptor);
  // Whether that partition is known to have been absorbed.
  bool is_absorbed(const Descriptor& descriptor) const;
  // The descriptor as it was learned, with its own end; null: there is no such partition.
  const Descriptor* learned(PartitionId id) const;

  // CHECKs that the map is not empty.
  const Descriptor& owner_of(std::string_view position) const;
  const Descriptor* find(PartitionId id) const;  // null: there is none
  bool empty() const { return partitions_.empty(); }
  size_t size() const { return partitions_.size(); }
  const Descriptor& operator[](size_t place) const { return partitions_[place]; }
  // In the order of their starts.
  auto begin() const { return partitions_.begin(); }
  auto end() const { return partitions_.end(); }
  friend bool operator==(const Map&, const Map&) = default;

 private:
  std::vector<Descriptor> partitions_;  // each ends where the next one begins
  std::map<PartitionId, Descriptor> learned_;
};

}  // namespace kahuna::partition
