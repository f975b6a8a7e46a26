// The list of partitions that meta's leader reports to operators. It identifies members by name.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"
#include "runtime/ids.h"

namespace kahuna::placement {

struct Survey {
  struct Member {
    std::string name, address, zone;
    bool up = false, drained = false;
  };
  struct Partition {
    PartitionId id;
    uint64_t generation = 0;
    // It begins at this hash of buckets, and ends where the next partition begins.
    uint64_t start_hash = 0;
    std::string start_key = {};                                        // of a start inside a bucket
    uint64_t bytes = 0, requests_per_second = 0;                       // estimates
    uint32_t factor = 0;                                               // 0: all members
    std::string leader = {};                                           // empty: not known
    std::vector<std::string> voters = {}, learners = {}, wanted = {};  // sorted
    bool moving = false;      // its voters are not known to be the wanted ones
    std::string reason = {};  // for its last change
  };

  struct Leaders {
    bool together = false;        // the policy; false: always spread
    std::string zone = {};        // the preferred one; may be empty
    std::string node = {};        // the gathering node; empty: there is none
    std::string spread_for = {};  // "load" or "ephemeral keys"; empty: there is no pressure
  };

  uint32_t factor = 0;
  bool balances = false;
  Leaders leaders = {};
  std::vector<Member> members = {};
  std::vector<Partition> partitions = {};  // in the order of their ranges; meta is the first

  // Null: there is none.
  const Partition* find(PartitionId id) const;
  const Member* find(std::string_view name) const;
};

// A survey travels in pages. `next` is the cursor of the following page, and empty in the last.
std::string encode_page(const Survey& page, std::string_view next);
// Adds the page to `survey`, and returns its `next`.
Result<std::string> add_page(std::string_view bytes, Survey& survey);

// "812 B", "1.5 MiB".
std::string bytes_text(uint64_t bytes);

}  // namespace kahuna::placement
