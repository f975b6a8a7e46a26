// Read barriers delay writes in a leader while a read-only transaction takes its snapshot, so that a reader of hot
// keys cannot starve (read_confirmation.h). Each led partition has one set; its owner keeps the waiting writes.
//
//   RB1 no write to a barrier's positions has been proposed since it was raised: such a write removes the barrier;
//   RB2 Prepare, Decide and Resolve pass, because they write commit timestamps only;
//   RB3 a write waits for kLasts at most, however many barriers follow each other. It is never refused.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "kahuna/partition/indexes/transactions.h"
#include "runtime/time.h"

namespace kahuna::node {

class ReadBarriers {
 public:
  static constexpr Duration kLasts = Duration::millis(500);
  static constexpr size_t kMax = 256;
  using Name = partition::TransactionName;

  bool empty() const { return barriers_.empty(); }
  // `reads`: a range without an end is one position. `last` is the end of the log. Returns when the barrier expires;
  // kOverloaded: there are kMax already.
  Result<Time> raise(const Name& name, const std::vector<partition::PositionRange>& reads,
                     Index last, Time now);
  // The barrier expires at `until`, or earlier. Returns whether it has stood ever since the log ended at `applied`.
  bool lower(const Name& name, Index applied, Time until);
  void expire(Time now);

  bool covers(const partition::Command& command) const;
  // A write waits from now on (RB3).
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
  Time deadline_ = Time::max();  // of all barriers, since a write waits
};

}  // namespace kahuna::node
