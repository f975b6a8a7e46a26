// The planner's view of the cluster. It has no clock: the placer turns all timeouts into flags.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "kahuna/placement/policy.h"
#include "runtime/ids.h"

namespace kahuna::placement {

inline constexpr size_t kFactorMax = 9;

using Nodes = std::vector<NodeId>;  // ascending
inline bool has(const Nodes& nodes, NodeId node) {
  return std::ranges::find(nodes, node) != nodes.end();
}

enum class Presence : uint8_t {
  kUp,
  kAway,  // perhaps for a restart
  kDown,  // moves to it are given up
  kLost,  // its replicas are replaced
};

struct NodeLoad {
  uint32_t busy_percent = 0;                              // of a core, on the busiest event loop
  uint64_t ephemeral_bytes = 0, ephemeral_bytes_max = 0;  // of all loops
};

// A member that may vote.
struct Member {
  NodeId id;
  std::string name;
  std::string zone = {};  // empty: it shares a zone with no other member
  Presence presence = Presence::kUp;
  bool drained = false;
  bool takes_replicas = true, takes_leaders = true;
  // Unlike `takes_leaders`, these two do not hold for all members under a new placer.
  bool has_slow_disk = false, just_returned = false;
  NodeLoad load = {};
  bool stays_busy = false;  // its load has been too high for some time
};

struct Partition {
  PartitionId id;
  size_t factor = 0;    // 0: all members
  Nodes recorded = {};  // as in the map; none: all members
  Nodes wanted = {};    // the members that the record means, with stand-ins for removed ones
  // As its leader has reported.
  Nodes voters = {};
  NodeId leader = {};  // none: no node that is up has reported it
  uint64_t bytes = 0, requests_per_second = 0, ephemeral_bytes = 0;

  bool moving = false;   // its group is on the way to `wanted`
  bool overdue = false;  // ... for so long that other moves wait no more
  bool busy = false;     // a split, a merge or a hand-over is under way
  bool idle = false;     // for Policy::merge_after
  bool refuses = false;  // it has refused a split or a merge lately
  bool just_moved = false, just_elected = false;
  bool paused = false;  // its leadership was handed over lately, or a hand-over has failed
  bool keeps_start = false, keeps_replicas = false, keeps_leader = false;  // as operators chose

  bool is_meta() const { return !id; }
  bool is_steady() const { return leader && !moving && !busy; }
};

struct View {
  std::vector<Member> members;
  std::vector<Partition> partitions;  // in the order of their ranges
  size_t room = 0;                    // for more partitions
  Leaders leaders = {};
  bool is_hurried = false;  // `leaders` has just changed
  NodeId meta_leader = {};
};

}  // namespace kahuna::placement
