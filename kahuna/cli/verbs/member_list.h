// Derives the state of each member from the statuses of the nodes.
//
// An operator takes "member" and "removed" as permission to stop another node. So both need a
// report of every partition, which shows that its change of voters is complete.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "kahuna/cli/output/json.h"

namespace kahuna::cli {

struct MemberList {
  struct Member {
    std::string name, node, address;
    std::string recorded;          // voter, learner or removed
    size_t votes = 0, learns = 0;  // in so many partitions
    bool is_awaited = false;       // a partition has not finished adding it
    bool is_unknown = false;       // a partition may still add or need it

    // One of the states of docs/guides/members.md.
    std::string state() const;
  };
  std::vector<Member> members;
  size_t partitions = 0;  // with a report
};

// The statuses may be of different moments. Only those of the first one's cluster count.
MemberList list_members(std::span<const Json> statuses);

}  // namespace kahuna::cli
