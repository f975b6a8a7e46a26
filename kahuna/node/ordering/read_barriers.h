// A read barrier proves that some keys were not written while a read-only transaction took its snapshot
// (transactions/read_confirmation.h). Each led partition has one set. The writes of clients wait in the
// lock table meanwhile (lock_table/wide_locks.h), so that a reader of hot keys cannot starve.
//
//   RB1 no write to a barrier's positions has been proposed since it was raised: such a write removes the barrier;
//   RB2 Prepare, Decide and Resolve remove none, because they write commit timestamps only;
//   RB3 an expiry or an eviction waits for kLasts at most, however many barriers follow each other.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "kahuna/node/lock_table/wide_locks.h"
#include "kahuna/partition/indexes/transactions.h"
#include "runtime/time.h"

namespace kahuna::node {

class ReadBarriers {
 public:
  static constexpr Duration kLasts = kBarrierLasts;
  static constexpr size_t kMax = WideLocks::kBarriersMax;
  using Name = partition::TransactionName;

  bool empty() const { return barriers_.empty(); }
  // `reads`: a range without an end is one position. `last` is the end of the log. Returns when the barrier expires;
  // kOverloaded: there are kMax already.
  Result<Time> raise(const Name& name, const std::vector<partition::PositionRange>& reads,
                     Index last, Time now);
  // The barrier expires at `until`, or earlier. Returns whether it has stood ever since the log ended at `applied`.
  bool lower(const Name& name, Index applied, Time until);
  void expire(Time now);

  // The leader's own command waits from now on (RB3).
  void delay(Time now);
  // RB1.
  void proposed(const partition::Command& command);

 private:
  struct Barrier {
    std::set<std::string> positions;
    std::vector<partition::PositionRange> ranges;
    Index since;
    Time until;

    bool covers(const std::vector<std::string>& written) const;
  };
  std::map<Name, Barrier> barriers_;
  Time deadline_ = Time::max();  // of all barriers, since a command waits
};

}  // namespace kahuna::node
