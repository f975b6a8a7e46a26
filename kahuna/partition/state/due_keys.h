// Finds the *due* keys that a request depends on: live keys beyond their deadline, whose expiry is
// not applied yet. kahuna/node/expiry/README.md describes what the leader does with them.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::txn {
struct Transaction;
}

namespace kahuna::partition {

// Whether the deadline of a live record removes a key. Locks, leases and keyspaces have other rules.
constexpr bool has_time_to_live(const Fields& fields) {
  return fields.deadline && (fields.type == 0 || fields.type == kFlushableType);
}
// Here and below, `now` is in key time (format/downtime.h).
constexpr bool is_due(const Fields& fields, LogTime now) {
  return has_time_to_live(fields) && fields.deadline < now;
}

// Whether the query is the first page of a scan that only counts. Its answer names no keys.
bool begins_a_count(const Query& query);

// Appends the keys that the answer shows, and that are due at `now`. A check without a time shows
// its single keys, because their new holder reads them next. It may read the engine.
Result<> find_due(StateMachine& state, const Query& query, const Answer& answer, LogTime now,
                  std::vector<Mortal>& due);

// A *sweep* finds the due keys behind a page of a scan or a listing, so that the next read of the
// page does not meet further ones.
struct SweepStep {
  static constexpr size_t kKeysMax = 1000;
  std::vector<Mortal> due;
  std::optional<std::string> next;  // none: the sweep has ended
};
// Where the sweep for that answer begins; none: it needs no sweep. `due` is not empty.
std::optional<std::string> start_of_sweep(const Query& query, const Answer& answer,
                                          const std::vector<Mortal>& due);
// Reads the newest state. A sweep ends at the first step with a live key. With a page of the
// largest size it ends at the first such step without a due key, and a count goes to the end.
Result<SweepStep> sweep(StateMachine& state, const Query& query, const std::string& from,
                        LogTime now);

// The keys whose value, lease or time to live a commit keeps without having read them. Such a
// write must not find its key due: it would revive the key, or expire with it.
class UnreadKeys {
 public:
  // All parts of a commit go through add_writes() first. They outlive this object.
  void add_writes(const txn::Transaction& part);
  void remove_reads(const txn::Transaction& part);
  const std::map<std::string, std::string_view, std::less<>>& by_position() const { return keys_; }

 private:
  std::map<std::string, std::string_view, std::less<>> keys_;
};

}  // namespace kahuna::partition
