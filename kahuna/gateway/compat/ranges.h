// Shows and changes the cluster in the terms of Kahuna for .NET: members, placements, and the key
// ranges of spaces. Every space is ordered here, so a split needs no registration first.
#pragma once

#include <map>

#include "kahuna/gateway/compat/routing.h"
#include "kahuna/node/loops/status.h"

namespace kahuna::gateway::compat {

struct RangeChange {
  std::string status, reason = {};
  bool success = false;
  bool determinate = true;  // false: it may still take effect
  int64_t partition = 0, generation = 0;
  int64_t count = 0;  // of merges, or of the ranges of a space
};

// The ranges of that space, or without one of all spaces that lie in several partitions. Nullopt: meta has no leader.
using SpaceRanges = std::map<std::string, Routing>;
std::optional<SpaceRanges> list_ranges(Suspend s, Operations& operations, const std::string& space);

RangeChange register_space(Operations& operations, const std::string& space);
RangeChange unregister_space(Operations& operations, const std::string& space);
RangeChange split_space(Suspend s, Operations& operations, const std::string& space,
                        const std::string& key);
// Merges up to kRangeMergesMax small partitions that begin inside a space, and have the factor of their left neighbour.
inline constexpr int kRangeMergesMax = 64;
RangeChange merge_spaces(Suspend s, Operations& operations);
// Factor 0: the partition follows the cluster again.
RangeChange set_factor(Suspend s, Operations& operations, int64_t partition, int64_t factor);

// The members, as this node knows them.
struct Membership {
  enum class Role : uint8_t { kLearner = 0, kVoter = 1, kNotMember = 3 };
  struct Member {
    std::string endpoint;
    uint32_t id = 0;  // Kahuna for .NET numbers its nodes with 32 bits
    Role role = Role::kNotMember;
  };
  explicit Membership(const node::NodeStatus& status);

  std::string name;  // of this node
  bool is_serving;
  Member self;
  std::vector<Member> members;
};

struct Placements {
  enum class Role : uint8_t { kVoter = 0, kLearner = 1, kRemoving = 2 };
  struct Replica {
    std::string endpoint;
    Role role = Role::kVoter;
  };
  struct Partition {
    int64_t id = 0, generation = 0, factor = 0;
    bool is_hosted = false;
    std::vector<Replica> replicas = {};
  };
  bool is_known = false;  // the leader of meta has answered
  int64_t factor = 0, hosted = 0;
  bool balances = false;
  std::vector<Partition> partitions = {};  // without meta
};
// `self` is the name of this node.
Placements find_placements(Suspend s, Operations& operations, const std::string& self);

}  // namespace kahuna::gateway::compat
