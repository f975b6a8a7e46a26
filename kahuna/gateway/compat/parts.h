// The operations outside of sessions (sessions.h has the others). operations.h states their
// meaning. They are defined in keys.cc, lists.cc, locks.cc, sequences.cc, scripts.cc and holds.cc.
#pragma once

#include <string>
#include <vector>

#include "kahuna/gateway/compat/cluster.h"
#include "kahuna/node/api/hold_owner.h"
#include "kahuna/txn/request_sender.h"

namespace kahuna::gateway::compat {

Entry set_key(Cluster& cluster, Suspend s, const Set& set);
Entry read_key(Cluster& cluster, Suspend s, const Read& read, bool exists_only);
std::vector<Entry> set_keys(Cluster& cluster, Suspend s, const std::vector<Set>& all);
std::vector<Entry> remove_keys(Cluster& cluster, Suspend s, const std::vector<Key>& all);
// `exists_only`: returns no values.
std::vector<Entry> read_keys(Cluster& cluster, Suspend s, const std::vector<Read>& all,
                             bool exists_only);
Entry extend_key(Cluster& cluster, Suspend s, const Key& key, int64_t expires_ms);

Entry listed_entry(const Cluster& cluster, txn::Item item, bool ephemeral);
Page list_bucket(Cluster& cluster, Suspend s, const Read& bucket);
Page list_range(Cluster& cluster, Suspend s, const Range& range);
Page list_prefix(Cluster& cluster, Suspend s, const Read& prefix);

LockReply acquire_lock(Cluster& cluster, Suspend s, const Lock& lock);
LockReply renew_lock(Cluster& cluster, Suspend s, const Lock& lock);
LockReply release_lock(Cluster& cluster, Suspend s, const Lock& lock);
LockReply show_lock(Cluster& cluster, Suspend s, const Lock& lock);

// Trims blanks, as Kahuna for .NET does.
std::string sequence_name(const std::string& name);
SequenceReply make_sequence(Cluster& cluster, Suspend s, const Sequence& sequence);
SequenceReply alter_sequence(Cluster& cluster, Suspend s, const SequenceChange& change);
SequenceReply show_sequence(Cluster& cluster, Suspend s, const std::string& name);
SequenceReply drop_sequence(Cluster& cluster, Suspend s, const std::string& name);
SequenceReply take_values(Cluster& cluster, Suspend s, const std::string& name, int32_t count,
                          const std::string& idempotency);

ScriptReply run_script(Cluster& cluster, Suspend s, const Script& script);

Hold begin_hold(Cluster& cluster, Suspend s, const node::HoldSender& sender,
                const std::string& holder, const Moment& at, int64_t lease_ms);
Hold renew_hold(Cluster& cluster, Suspend s, const node::HoldSender& sender, const std::string& id,
                int64_t lease_ms);
Hold end_hold(Cluster& cluster, Suspend s, const node::HoldSender& sender, const std::string& id);
Floor find_floor(Cluster& cluster, Suspend s);
// A hold of the cluster under a name (kahuna/node/clock/horizon.h). `lease_ms` 0: no longer; `renews`: only if it is held.
node::Request hold_request(const node::HoldSender& sender, const std::string& name,
                           const Moment& at, int64_t lease_ms, bool renews = false);
// The names of all holds that begin so.
Result<std::vector<std::string>> list_holds(Cluster& cluster, Suspend s, std::string_view prefix);

// Of a bucket as Kahuna for .NET names it, with or without its last '/'.
inline std::string bucket_of(std::string prefix) {
  if (prefix.ends_with('/')) prefix.pop_back();
  return prefix;
}
// The first key of the bucket inside the bounds, and the first behind them; empty: no bound.
struct Span {
  std::string from, to;
  bool is_empty() const { return !to.empty() && from >= to; }
};
Span span_of(const Bounds& bounds);
// Without bounds outside of the bucket: there a node takes none.
Span inside(const std::string& bucket, Span span);

// Where the next page of a range begins: its snapshot, and the last key of this one.
struct Cursor {
  Timestamp at;
  std::string last;
};
std::string write_cursor(const Cursor& cursor);
std::optional<Cursor> read_cursor(std::string_view text);

}  // namespace kahuna::gateway::compat
