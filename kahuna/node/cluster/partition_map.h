// This node's copy of the partition map: the initial partitions, overlaid by the records of meta and by the
// descriptors of the local replicas.
//
//   __kahuna:map/<id>   a partition's range, and the nodes that are to hold it (schemas/meta.fbs, MapEntry)
//
//   MAP1 a record's descriptor comes from a leader that serves the partition. So the record of a child proves that a
//        majority of its replicas has a state;
//   MAP2 the record of an absorbed partition is deleted only after its absorber's descriptor is recorded;
//   MAP3 a map may be stale, so each partition validates requests against its own descriptor (partition/format/rows.h).
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/cluster/identity.h"
#include "kahuna/partition/format/map.h"

namespace kahuna::node {

struct MapRecord {
  partition::Descriptor descriptor;
  std::vector<NodeId> replicas = {};  // that are to vote; none: all members
  int factor = -1;                    // of this partition alone; -1: the cluster's; 0: all members
  std::string reason = {};            // for the last change, for operators
  friend bool operator==(const MapRecord&, const MapRecord&) = default;
};

class PartitionMap {
 public:
  static constexpr std::string_view kKeyPrefix = "__kahuna:map/";
  static std::string key_of(PartitionId id);
  static std::string encode(const MapRecord& record);

  explicit PartitionMap(Meta& meta) : meta_(meta) {}

  // Until meta says otherwise, the founders hold the founded partitions; or all members do, as the founding says.
  void open(const Founding& founding);
  // Reads that record of meta again, or all of them if the key is empty. Returns the partitions whose record or whose
  // place in recorded() may have changed, the absorbed ones included.
  Result<std::vector<PartitionId>> read(const std::string& key);
  // Takes the descriptor of a local replica. False: the map is unchanged.
  bool learn(const partition::Descriptor& descriptor) { return map_.learn(descriptor); }

  // For routing. Empty before open(). The reference stays valid, and the content changes between turns.
  const partition::Map& map() const { return map_; }
  // By the founding and meta alone.
  const partition::Map& recorded() const { return recorded_; }
  // Not null for exactly the partitions of recorded().
  const MapRecord* record(PartitionId id) const;

 private:
  void take(std::string_view key, std::string_view value, std::vector<PartitionId>& changed);

  Meta& meta_;
  partition::Map map_, recorded_;
  std::map<PartitionId, MapRecord> records_;
};

}  // namespace kahuna::node
