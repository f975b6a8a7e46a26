// Notes that a leader leaves for its successor, such as the order of a lock's waiters.
//
// The notes are the last commands before a transfer of leadership. Each is an empty expiry with a key and a value,
// and changes no state. The successor has the whole log, so it reads them before it serves any request.
//
//   HON1 any later command voids the notes before it, since their leader has gone on.
#pragma once

#include <map>
#include <vector>

#include "kahuna/node/replica/state/group_table.h"

namespace kahuna::node {

class HandOverNotes {
 public:
  // For each entry that a replica applies while it does not lead.
  void on_applied(PartitionId id, const raft::Entry& entry, const partition::Reply& reply);
  // The notes at the end of a new leader's log.
  std::vector<HandOverNote> take(const Group& group);

 private:
  std::map<PartitionId, std::vector<HandOverNote>> applied_;
};

}  // namespace kahuna::node
