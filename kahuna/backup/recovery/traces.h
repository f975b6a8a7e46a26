// A trace gathers the survivors' facts about one transaction over several partitions. No replica has
// all of them: the anchor's Prepare lists the keys, and a Resolve in any log has the outcome.
#pragma once

#include <map>
#include <set>
#include <string>

#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/raft/types.h"

namespace kahuna::backup {

struct Trace {
  OperationId id;
  std::string anchor;               // a position; empty: unknown
  std::set<std::string> positions;  // of its persistent writes
  bool has_record = false;          // `positions` has one in each partition that it writes
  bool is_in_pieces = false;        // a partition may have only some of its intents
  Timestamp commit;                 // of a Resolve or a record, which follow the decision
  Timestamp proposed;               // of a Decide, which may have lost to an abort
  bool is_aborted = false;          // a Resolve has discarded an intent
};

class Traces {
 public:
  // The entry need not be committed.
  void add(const raft::Entry& entry);
  void add(const partition::Transactions& open);
  std::map<partition::TransactionName, Trace>& all() { return traces_; }

 private:
  Trace& trace_of(const OperationId& id);

  std::map<partition::TransactionName, Trace> traces_;
};

}  // namespace kahuna::backup
