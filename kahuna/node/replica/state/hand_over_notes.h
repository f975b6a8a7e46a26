// Notes that a leader leaves for its successor, such as the order of a lock's waiters.
//
// A leader logs its notes as it begins a transfer. Each is an empty expiry with a key and a value, and changes no state.
// The successor has the whole log, so it reads them before it serves any request.
//
//   HON1 other writes go on while the successor catches up, but no lock is granted. So the notes stay true;
//   HON2 a later request for a lock voids them, since the transfer has failed. So does the reopening of the ephemeral store,
//        and the next term.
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
  struct Notes {
    Term term;
    std::vector<HandOverNote> notes = {};
  };
  std::map<PartitionId, Notes> applied_;
};

}  // namespace kahuna::node
