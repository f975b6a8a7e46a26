// Parses the admin commands about partitions. A command names a goal, so it is safe to resend.
//
//   split KEY               a partition begins at KEY, which is all the rest of the text
//   halve ID [GENERATION]   that generation of the partition is split in the middle; none: the present one
//   merge ID                the partition joins its left neighbour
//   move ID NAME,NAME,…     these members hold the partition
//   drain NAME, undrain NAME
//   replicas N [ID]         the replication factor of the cluster or of a partition; 0: all members
//   inherit ID              the partition has the cluster's factor again
//   keep ID                 the partition's leader was chosen by hand
//   together [ZONE]         leaders stay together, in that zone if possible
//   spread                  leaders are always spread
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"
#include "runtime/ids.h"

namespace kahuna::placement {

struct AdminCommand {
  enum class Kind : uint8_t {
    kSplit,
    kHalve,
    kMerge,
    kMove,
    kDrain,
    kUndrain,
    kReplicas,
    kInherit,
    kKeep,
    kTogether,
    kSpread
  };
  Kind kind = Kind::kSplit;
  std::optional<PartitionId> partition = {};
  uint64_t number = 0;  // a factor or a generation
  std::string key = {};
  std::vector<std::string> names = {};  // of members, or of a zone
};

// kInvalid gives the correct syntax.
Result<AdminCommand> parse_admin_command(std::string_view text);

}  // namespace kahuna::placement
