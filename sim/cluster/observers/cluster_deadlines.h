// Checks that no time to live lasts longer than promised (L4 and L5 of partition/format/log_time.h).
//
// LogTimes checks that a new leader goes on from the last stamp in its log. This checker bounds the
// rest. For every live key, lease and lock with a deadline, by the leader's own clock:
//
//   - the last stamp is at most one second old, or 1 % of the time that was left at that stamp;
//   - a hand-over begins with a stamp;
//   - the leader proposes the expiry once the deadline has passed.
//
// A process may be paused at any time, so a delay counts only if it outlasts several turns. A
// refused proposal, a missing timestamp, a reader's barrier and a transaction's hold on a due key
// restart that count. Absorbed records are checked from their next write on.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "kahuna/partition/state/state_machine.h"
#include "sim/cluster/observers/cluster_log_time.h"

namespace kahuna::sim {

// Sums the probes that count those four events.
uint64_t deadline_excuses();

class Deadlines {
 public:
  // A leader after one of its steps.
  struct Leader {
    Term term;
    Index applied;
    LogTimes::Reading time;
    bool is_handing_over = false;
    bool can_expire = false;  // no entry, intent, merge or index rebuild is in progress
  };

  explicit Deadlines(std::function<uint64_t()> excuses = deadline_excuses)
      : excuses_(std::move(excuses)) {}

  // A replica has applied the entry at `index`.
  void applied(PartitionId group, Index index, const partition::StateMachine& state);
  bool has_deadlines(PartitionId group) const;
  // Returns the text of the violation, if there is one. The partition has deadlines.
  std::optional<std::string> on_step(size_t node, PartitionId group, const Leader& leader);

 private:
  // Counts the turns for which a leader is late with one thing.
  class Delay {
   public:
    // `subject` names the thing; none: the leader is not late. True: it is late for too long.
    bool note(std::optional<LogTime> subject, LogTime now, uint64_t excuses);

   private:
    std::optional<LogTime> subject_;
    LogTime counted_at_;
    uint64_t excuses_ = 0;
    int turns_ = 0;
  };
  struct Seen {
    Leader leader;
    LogTime next_deadline;
    uint64_t excuses = 0;
    Delay stamp, expiry;
  };
  struct Group {
    Index applied;
    uint64_t downtime_ms = 0;
    std::map<std::string, LogTime> by_position;
    std::multiset<LogTime> deadlines;  // in log time
    std::map<size_t, Seen> leaders;    // by node, at its last step

    void set(const std::string& position, LogTime deadline);  // 0: it has none
  };

  // A key's deadline after so much downtime. That of a lock or lease stays.
  static LogTime earlier_by(uint64_t ms, std::string_view position, LogTime deadline);

  std::function<uint64_t()> excuses_;
  std::map<PartitionId, Group> groups_;
};

}  // namespace kahuna::sim
