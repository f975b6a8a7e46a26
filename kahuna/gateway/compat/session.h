// One interactive transaction: its reads, its uncommitted writes and its locks. Sessions
// (sessions.h) runs its requests one at a time.
//
// Writes are buffered until the commit. If all keys are ephemeral and lie in one bucket, they are
// validated and written in one step. Other ephemeral keys take part in two-phase commit.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "kahuna/gateway/compat/parts.h"
#include "kahuna/gateway/compat/session_client.h"
#include "kahuna/node/auth/caller.h"
#include "kahuna/node/transactions/losses.h"
#include "kahuna/txn/attempt.h"
#include "runtime/sync.h"
#include "runtime/timer.h"

namespace kahuna::gateway::compat {

class Session {
 public:
  // `timeout`: of its locks; `lasts`: of itself.
  Session(Cluster& cluster, node::Losses& losses, const Moment& id, const Begin& begin,
          Duration timeout, Duration lasts, MemoryCharge charge);

  Entry set(Suspend s, const Set& set);
  Entry extend(Suspend s, const Key& key, int64_t expires_ms);
  Entry remove(Suspend s, const Key& key);
  Entry read(Suspend s, const Read& read, bool exists_only);
  Page bucket(Suspend s, const Read& bucket);
  Page range(Suspend s, const Range& range);
  Held lock(Suspend s, const LockKeys& lock);
  Type unlock(Suspend s, const LockKeys& lock);
  // Its locks are free afterwards. `anchor`: the key whose partition records the outcome, as the
  // client names it; "": the first one that it has written.
  End commit(Suspend s, const std::string& anchor);
  // Ends it without a commit, also after its timeout.
  void give_up(Suspend s, Type type);
  // Ends it if its time is over and no request of it is under way.
  void expire();
  // Its time is over from now on.
  void cut_short() { until = earned_until_ = until_max_ = Time(); }
  uint64_t number() const { return number_; }
  const std::string& user() const { return options_.user; }
  const std::string& coordinator_key() const { return options_.coordinator_key; }

  // For the session and all that it keeps, until it ends.
  MemoryCharge& charge() { return *charge_; }

  // Serializes the session's requests. An ended session keeps only its outcome.
  Mutex turn;

  Time until;  // moves while the session grows
  std::optional<End> end;
  bool is_noted = false;  // Sessions has recorded its end
  struct Answered {
    uint64_t digest = 0;  // of the request
    std::vector<Entry> entries;
  };
  std::map<std::pair<uint64_t, uint64_t>, Answered> answered;  // writes, by operation

 private:
  using Name = std::pair<bool, std::string>;  // ephemeral, key
  struct Write {
    enum class What : uint8_t { kPut, kExtend, kDelete };
    What what = What::kPut;
    int64_t ttl_ms = 0;  // 0: never
    Entry shown;         // to the session itself; it has the value of a put
    size_t bytes = 0;    // of the value of a put
  };

  // Positions, [from, to), and a key by which their partition is found. No `to`: `from` alone.
  struct Area {
    std::string key, from, to;
  };
  static std::optional<Area> area_of(const LockKeys& lock);
  txn::Attempt& attempt_for(const Name& name);
  template <class Key, class Answer, class Fetch>
  Result<Answer> repeatable(bool ephemeral, std::map<Key, Answer>& first, const Key& key,
                            Fetch fetch);
  Result<Entry> lookup(Suspend s, const Name& name);
  // Charges for a read of persistent keys, and gives the session the time for it.
  void on_read(size_t key_bytes);
  // The refusal of a write whose read has failed.
  Type refuse_write(const Error& error, const Name& name);
  // Charges for a write of that key and value. Returns its refusal, if it has one.
  std::optional<Type> reserve(const Name& name, size_t value_bytes);
  // False: another session has locked the key.
  bool may_write(Suspend s, const Name& name);
  Held lock_positions(Suspend s, const std::string& key, std::string from, std::string to,
                      bool exclusive, int64_t lasts_ms);
  // Only the first `wanted` entries count; 0: all.
  Result<std::map<std::string, Entry>> scan(Suspend s, const std::string& bucket, const Span& span,
                                            bool ephemeral, size_t wanted = 0);
  std::shared_ptr<WaitGroup> send_unlocks();
  void free_locks(Suspend s);
  // False: a yielding session has lost a lock, or cannot learn whether it has.
  bool holds_its_locks(Suspend s);
  // session_claims.cc
  void remember_reads(txn::Restart restart);
  txn::Restart certain_reads(const std::string& first_key) const;
  void remember_claims(bool has_lost);
  void claim_for_retry(Suspend s, const std::string& first_key);
  void renew_claims_until(Time last);
  // Checks its writes and locks against the current rights of its user.
  Result<> authorize();
  void end_if_denied();
  void forget();
  Type type_of_failure(const Error& error, const Name& name);
  static void put(txn::Attempt& attempt, const std::string& key, const Write& write);
  void pass_durable_writes(Suspend s);
  End try_commit(Suspend s, const std::string& anchor);
  // Returns the anchor of the commit.
  std::string include_ephemeral_keys();

  Cluster& cluster_;
  node::Losses& losses_;
  const Begin options_;
  const uint64_t number_;  // of its locks
  const Time locks_until_;
  Time until_max_;
  Time earned_until_;  // `until` never passes it
  const std::shared_ptr<MemoryCharge> charge_;
  size_t durable_bytes_ = 0;          // of the keys and values in writes_
  std::optional<Time> queued_after_;  // its claim has met others, and follows a loss of that time
  bool is_too_large_ = false;  // a write was refused for its size, so the others must not commit
  SessionClient durable_client_, ephemeral_client_;
  std::optional<txn::Attempt> durable_;            // none after the end
  std::map<std::string, txn::Attempt> ephemeral_;  // by bucket
  std::map<Name, Write> writes_;
  std::string anchor_;  // the first persistent key that it writes
  struct Locked {
    std::string key;  // by which the partition is found; a bucket has its slash
    bool is_exclusive = false;
  };
  std::map<std::string, Locked> locked_;  // by position; that of a range is followed by its end
  std::shared_ptr<node::Caller> caller_;  // null: the node has no users, or the session has ended
  node::Caller::Monitor monitor_;
  Time began_ = cluster_.host.clock->now();  // after a wait for claims: at their grant
  Timer renewal_{*cluster_.host.clock};
  std::string first_read_;  // of its persistent keys; a bucket with its slash
  // Ephemeral keys have no snapshots, so an optimistic session repeats its first replies: by key,
  // and by bucket and bounds.
  std::map<std::string, txn::Attempt::Seen> first_reads_;
  std::map<std::tuple<std::string, std::string, std::string>, std::vector<txn::Item>> first_scans_;
};

}  // namespace kahuna::gateway::compat
