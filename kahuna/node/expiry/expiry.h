// Schedules a partition's deadlines: of expiring keys, of leases, and of tombstones. The engine has all deadlines in
// order, and this class caches the earliest ones.
//
// The leader lists due positions in a command, and the state machine validates each (partition/commands/expiry.cc): a
// key that is listed too early stays. A missed deadline is found again within a day, or by the next leader.
//
// The first queue runs in key time. Locks, leases and the other records that keep log time (partition/format/downtime.h)
// are in a second queue, which goes first. So they end on time behind any number of due keys. The index of the first
// lists them too. All times of the interface are log times, unless a comment names key time.
//
// A due key that a transaction holds is set aside, and returns to the queue when the hold has ended.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/partition/format/retention_rules.h"
#include "kahuna/partition/state/state_machine.h"
#include "runtime/probe.h"

namespace kahuna::node {

class Expiry {
 public:
  static constexpr size_t kNamedMax = 500, kNamedBytesMax = 64 * 1024;  // at a time
  static constexpr size_t kKnownMax = 256;
  static constexpr size_t kHeldMax = 65'536;  // further held keys expire
  static constexpr size_t kReviewedMax = 512;
  static constexpr uint64_t kRescanMs = uint64_t{24} * 60 * 60 * 1000;

  // This node starts or stops leading the partition.
  void begin() {
    end();
    is_active_ = true;
  }
  void end() {
    all_ = urgent_ = {};
    is_active_ = is_partial_ = false;
    named_.clear();
    held_.clear();
    live_from_ = {};
  }

  void set_downtime(const partition::Downtime& downtime) { downtime_ms_ = downtime.total_ms; }
  void changed(Index entry, const partition::StateMachine::Changed& change);
  // The names of expired leases, once in a term, and of expired locks.
  std::vector<std::string> take_ended() { return std::exchange(ended_, {}); }
  // Whether load() must read more deadlines.
  bool loads() const { return is_active_ && (all_.loads() || urgent_.loads()); }
  Result<> load(partition::StateMachine& state);
  // load() has read an incomplete index. Call begin() once it is complete.
  bool is_partial() const { return is_partial_; }

  // The earliest deadline; 0: none, or an expiry command is not applied yet.
  LogTime next() const;
  LogTime next_urgent() const { return named_.empty() ? urgent_.next() : LogTime(); }
  // No deadline is earlier.
  LogTime bound() const { return std::min(log_time_of(all_.bound()), urgent_.bound()); }
  // False only if no record of the partition has a deadline.
  bool has_deadlines() const { return is_partial_ || bound() != kAll || has_held(); }
  // No live record has an earlier deadline; none: no live record has one. The bound may be that of
  // a tombstone until skip_tombstones() has read the records.
  std::optional<LogTime> first_live_deadline() const;
  Result<> skip_tombstones(partition::StateMachine& state);

  // False: every key with a deadline before `now` is removed, unless it had an intent then.
  bool may_have_due(LogTime now) const;
  bool has_named() const { return has_named_; }
  // The positions with a deadline before the key time `now`, but for those of unapplied commands. None:
  // the cache does not have them all.
  std::optional<std::vector<partition::Mortal>> all_due(LogTime now) const;

  using IsHeld = std::function<bool(const std::string& position)>;
  bool has_held() const { return !held_.empty(); }
  // Looks at the next kReviewedMax keys that were set aside, and queues the free ones.
  void review_held(const IsHeld& is_held);

  // Returns the command that expires the due positions, and drops them from the cache. The urgent ones
  // do not count towards `keys_max` and named_keys().
  partition::Command name(LogTime now, Timestamp horizon, size_t keys_max = kNamedMax,
                          const IsHeld& is_held = {},
                          const partition::RetentionRules* rules = nullptr);
  size_t named_keys() const { return named_keys_; }  // by the last call
  void named(Index entry) { named_.push_back(entry); }
  void applied(Index entry) {
    std::erase_if(named_, [entry](Index each) { return each <= entry; });
  }
  bool is_named(Index entry) const { return std::ranges::count(named_, entry) > 0; }

 private:
  static constexpr LogTime kAll{UINT64_MAX};

  struct Queue {
    std::set<partition::Mortal> order;
    // Deadlines up to here were read, and `order` holds those that are not yet expired. Later ones are unknown.
    partition::Mortal known;

    bool loads() const { return order.empty() && known.deadline != kAll; }
    LogTime next() const { return order.empty() ? LogTime() : order.begin()->deadline; }
    LogTime bound() const { return order.empty() ? known.deadline : next(); }  // none is earlier
  };

  // A command removes only so many pages, and writes a new deadline for each further tree. So the
  // next one names at most twice the positions that the last one has finished.
  void update_useful_keys();
  // When key time reaches that deadline.
  LogTime log_time_of(LogTime deadline) const;
  // Of a due position of the first queue. True: it is not due in log time, and the second queue has it.
  bool defers_to_urgent(const partition::Mortal& mortal, LogTime now);
  void add(Queue& queue, partition::Mortal mortal);
  Result<> load(Queue& queue, partition::DeadlineSet set, partition::StateMachine& state);

  Queue all_, urgent_;
  uint64_t downtime_ms_ = 0;
  std::set<partition::Mortal> held_;
  partition::Mortal next_review_;
  LogTime live_from_;  // all earlier deadlines are those of tombstones
  std::vector<std::string> ended_;
  bool is_active_ = false, is_partial_ = false, has_named_ = false;
  LogTime began_;             // the last full scan
  std::vector<Index> named_;  // the entries of expiry commands, until they are applied
  size_t named_keys_ = 0;
  size_t postponed_trees_ = 0;  // dropped trees that the last command has not finished
  size_t useful_keys_ = SIZE_MAX;
};

}  // namespace kahuna::node
