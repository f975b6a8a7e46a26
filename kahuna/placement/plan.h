// The planner: computes the next steps that repair and balance the placement of partitions.
//
//   PL1 a plan has at most one step for a partition, and each step has a reason;
//   PL2 a member sends one partition and receives one at a time. Beside these copies run at most
//      kMovesMax moves that copy no more than kLightBytes;
//   PL3 no step leaves a partition with fewer replicas than both its factor and its present number;
//   PL4 a move for balance narrows the gap between two members, and never lessens the spread over
//      zones. So moves end while the data stays as it is;
//   PL5 factors, drains and zones come before balance;
//   PL6 in a balanced cluster, a replica leaves a member that shares too many partitions with one
//      other member, since only such peers can send copies after its death. The move keeps the
//      balance, and lowers the sum of the squares of those counts. So these moves end, too;
//   PL7 a gathered partition's leader depends on its replicas and the members' state, and not on
//      present leaders. So each partition is handed over once while these stay as they are;
//   PL8 only a drain hands over a partition whose ephemeral keys might not all arrive.
#pragma once

#include <optional>

#include "kahuna/placement/policy.h"
#include "kahuna/placement/view.h"

namespace kahuna::placement {

inline constexpr uint64_t kLightBytes = uint64_t{256} << 10;
inline constexpr size_t kMovesMax = 16;
inline constexpr size_t kInPlaceStepsMax = 8;  // splits, merges and hand-overs at a time
inline constexpr size_t kMetaVotersMax = 5;
// Three quarters of the ephemeral keys that a hand-over can carry.
inline constexpr uint64_t kMovedEphemeralBytesMax = uint64_t{12} << 20;
// A drain leaves at least so many replicas of a partition that is on all members.
inline constexpr size_t kDrainFloor = 3;

struct Step {
  enum class Kind : uint8_t { kPlace, kLead, kSplitBySize, kSplitByLoad, kMerge };
  Kind kind = Kind::kPlace;
  PartitionId partition;  // kMerge: the right one
  Nodes nodes = {};       // kPlace: for the record; kLead: the next leader
  std::string reason;
  // kLead: the leader refuses if its ephemeral keys have grown beyond this. None: it drops keys.
  std::optional<uint64_t> ephemeral_bytes_max = {};
};

std::vector<Step> plan(const View& view, const Policy& policy);

}  // namespace kahuna::placement
