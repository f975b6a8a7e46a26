// Runs the transactions that execute on a node: scripts of both languages, plans, and the commands
// of Redis. Each loop has one. A *unit* is the work of one request.
//
//   RUN1 the units of one queue run in turn, and those that have arrived meanwhile share the next
//        commit. Queues meet each other and all other writers in the lock tables;
//   RUN2 after a conflict a batch claims its keys, and runs again at once. It claims the keys that
//        were contended lately before its first attempt;
//   RUN3 a unit with a receipt takes effect once, whichever node runs it and however often, as long
//        as it keeps its anchor;
//   RUN4 a unit does not fail because of another one's size, refusal or explicit lock. A batch
//        delays its queue for kStallMin, or after a slow batch for kStallMax at most;
//   RUN5 no commit is sent after the deadline, and a commit has time for its outcome.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/client/router_sender.h"
#include "kahuna/node/transactions/contended_keys.h"
#include "kahuna/txn/attempt.h"

namespace kahuna::node {

class Batch;
class Runner;
class Service;
class TxnLocks;

enum class AttemptEnd : uint8_t {
  kDone,  // all units have their results
  kConflict,
  kAgain  // a unit has left
};

class TxnUnit {
 public:
  TxnUnit() = default;
  TxnUnit(const TxnUnit&) = delete;
  TxnUnit& operator=(const TxnUnit&) = delete;
  virtual ~TxnUnit() = default;

  // Makes one attempt for all units of the batch, which have this one's type.
  virtual Result<AttemptEnd> attempt(Batch& batch) = 0;
  // Each of these ends the unit. replay(): an earlier run has committed.
  virtual void replay(Suspend s, const txn::Committed& first) = 0;
  virtual void fail(Error error) = 0;
  // Others have kept it from committing. `is_recorded`: no other run can commit either.
  virtual void abort(std::string reason, bool is_recorded) = 0;

  OperationId receipt;        // client 0: it has none
  bool may_have_run = false;  // the anchor is asked first
  bool no_wait = false;       // an explicit lock aborts it
  bool is_ephemeral = false;  // its keys and its receipt lie in one ephemeral store; it runs alone
  Time deadline;
  Timestamp observed;  // its writes get higher versions
  size_t bytes = 0;
  std::vector<std::string> written;  // the keys that it may write, as far as they are known
};

// The units that share a transaction, through all its attempts. Lives on a fiber's stack.
class Batch {
 public:
  using Units = std::vector<std::shared_ptr<TxnUnit>>;
  Batch(Suspend fiber, Runner& runner, std::string anchor, Units units, bool is_queued);
  void run();

  template <class Unit>
  std::vector<Unit*> units() const {
    std::vector<Unit*> all;
    all.reserve(units_.size());
    for (const auto& each : units_) all.push_back(static_cast<Unit*>(each.get()));
    return all;
  }
  bool is_shared() const { return units_.size() > 1; }
  // Other units wait for it.
  bool is_queued() const { return is_queued_; }
  Time deadline() const { return deadline_; }
  // For a unit that runs alone, after begin().
  void extend_deadline(Time until);
  SemanticLevel level() const;  // the cluster's
  size_t conflicts() const { return conflicts_; }
  // The key of the last conflict, unless it is the anchor.
  std::string_view foreign_conflict() const {
    return conflict_ == anchor_ ? std::string_view() : conflict_;
  }
  bool has_committed() const { return has_committed_; }

  // Begins an attempt, and waits for its locks. Units whose time is over leave meanwhile.
  Result<txn::Attempt*> begin(txn::TransactionOptions options);
  RouterSender& sender() { return *sender_; }
  // `replayed` in the result: an earlier run of the only unit has committed instead.
  Result<std::optional<txn::Committed>> commit(txn::CommitAs how);
  // After commit(): a key of the unit where the batch has met other writers, or empty.
  std::string_view contended_key_of(const TxnUnit& unit) const;
  // After these two the attempt ends with kAgain. remove(): the unit has its result.
  void remove(const TxnUnit& unit);
  // The unit runs alone, beside the queue.
  void separate(const TxnUnit& unit);

  Suspend s;
  bool needs_snapshot = false;  // an attempt may set it for the next ones

 private:
  static constexpr size_t kKnownClaimsMax = 1024;

  Time now() const;
  bool has_receipts() const;
  Result<> run_attempts();
  Result<> find_earlier_runs();
  void abort_expired();
  void on_conflict();
  void note_contended();
  void pause();

  Runner& runner_;
  const std::string anchor_;
  Units units_;
  const bool is_queued_;
  Time deadline_;
  const Timestamp began_;    // its age, unless an attempt has one
  bool has_own_id_ = false;  // the attempt commits under the id of its only unit
  bool has_committed_ = false;
  size_t conflicts_ = 0;
  std::string conflict_;                    // the last key
  std::set<std::string, std::less<>> met_;  // keys of conflicts and waits
  Backoff backoff_{Duration::millis(1), Duration::millis(64)};
  std::unique_ptr<RouterSender> sender_;
  std::unique_ptr<txn::Attempt> attempt_;
};

class Runner {
 public:
  static constexpr size_t kBatchUnitsMax = 256, kBatchBytesMax = size_t{256} << 10;
  static constexpr Duration kStallMin = Duration::millis(300), kStallMax = Duration::seconds(1);
  // Units of one type share commits.
  enum class Type : uint8_t { kPlan, kScript, kSpreadScript, kRedis };

  // All outlive it.
  Runner(Host& host, Fibers& fibers, Service& service, Router& router, TxnLocks& locks);

  // `anchor` stores the unit's receipt. Without a receipt it may be empty.
  void enqueue(Type type, const std::string& anchor, std::shared_ptr<TxnUnit> unit);
  void run_alone(std::string anchor, std::shared_ptr<TxnUnit> unit);

  void note_contended(std::string_view key) { contended_.raise(key, 1, host_.clock->now()); }
  // Empty: none of them was contended lately.
  std::string_view most_contended(const std::vector<std::string>& keys) const;
  size_t queues() const { return queues_.size(); }

 private:
  friend class Batch;
  using Name = std::pair<Type, std::string>;
  struct Queue {
    explicit Queue(Clock& clock) : stall(clock) {}
    std::deque<std::shared_ptr<TxnUnit>> units;
    uint64_t worker = 0;  // only this fiber takes further batches
    Timer stall;
    Duration stall_timeout = kStallMin;
  };

  void start_worker(const Name& name);
  void watch(const Name& name, Queue& queue);
  void on_commit(const Name& name, Duration took);
  static Batch::Units take_batch(Queue& queue);

  Host& host_;
  Fibers& fibers_;
  Service& service_;
  Router& router_;
  TxnLocks& locks_;
  OperationIds ids_;
  std::map<Name, Queue> queues_;
  uint64_t workers_ = 0;
  ContendedKeys contended_{64};
};

}  // namespace kahuna::node
