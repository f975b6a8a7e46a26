// The units that share a transaction, through all its attempts. It lives on a fiber's stack.
//
//   RUN2 after a conflict a batch claims its keys, and runs again at once. It claims the keys that
//        were contended lately before its first attempt. It has the age of its oldest unit;
//   RUN3 a unit with a receipt takes effect once, whichever node runs it and however often, as long
//        as it keeps its anchor;
//   RUN4 a unit does not fail because of another one's size, refusal, deadline, explicit lock or
//        partition. Only a commit with an unknown outcome fails all of its units;
//   RUN5 no commit is sent after the deadline of one of its units, and a commit has time for its
//        outcome;
//   RUN6 a unit times out only behind other transactions. Otherwise it gets the cluster's error.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/client/router_sender.h"
#include "kahuna/node/transactions/contended_keys.h"
#include "kahuna/node/transactions/runner/partition_health.h"
#include "kahuna/node/transactions/runner/txn_unit.h"

namespace kahuna::node {

class Service;

// The surroundings of the batches of one loop. All outlive them.
struct BatchWorld {
  Host& host;
  Service& service;
  Router& router;
  OperationIds& ids;
  ContendedKeys& contended;
  PartitionHealth& health;
};

// Takes the units that leave a batch without a result.
class BatchExits {
 public:
  virtual ~BatchExits() = default;
  virtual void put_back(TxnUnits units) = 0;
  virtual void run_alone(std::shared_ptr<TxnUnit> unit) = 0;
  // They write to the same partitions, which do not answer.
  virtual void await_leaders(TxnUnits units) = 0;
};

// Empty: none of the keys was contended lately.
std::string_view most_contended(const ContendedKeys& contended,
                                const std::vector<std::string>& keys, Time now);

class Batch {
 public:
  // A shared attempt waits so long for a partition. Then its units continue apart.
  static constexpr Duration kOutageMax = Duration::millis(300);
  // An attempt begins no further unit after this time or memory.
  static constexpr Duration kExecutionMax = Duration::millis(200);
  static constexpr size_t kExecutionBytesMax = size_t{8} << 20;

  enum class Kind : uint8_t { kAlone, kQueued, kAwaitsLeaders };

  // The units are in the order of their ages. `world` and `exits` outlive the batch.
  Batch(Suspend fiber, const BatchWorld& world, BatchExits& exits, std::string anchor,
        TxnUnits units, Kind kind);
  // Each unit has then ended, or left through the exits.
  void run();
  bool has_committed() const { return has_committed_; }

  // --- for TxnUnit::attempt() ---
  template <class Unit>
  std::vector<Unit*> units() const {
    std::vector<Unit*> all;
    all.reserve(units_.size());
    for (const auto& each : units_) all.push_back(static_cast<Unit*>(each.get()));
    return all;
  }
  bool is_shared() const { return units_.size() > 1; }
  // Other units wait for it.
  bool is_queued() const { return kind_ != Kind::kAlone; }
  // The latest and the earliest deadline of its units.
  Time deadline() const;
  Time first_deadline() const;
  // For a unit that runs alone, after begin().
  void extend_deadline(Time until);
  size_t conflicts() const { return conflicts_; }
  // The key of the last conflict, unless it is the anchor.
  std::string_view foreign_conflict() const {
    return conflict_ == anchor_ ? std::string_view() : conflict_;
  }

  // Begins an attempt, and waits for its locks. Units whose time is over leave meanwhile.
  Result<txn::Attempt*> begin(txn::TransactionOptions options);
  RouterSender& sender() { return *sender_; }
  // For units that read or compute one after the other. Once is_spent(), the attempt commits the
  // units that have run, and the others return to the queue.
  void begin_execution();
  bool is_spent() const;
  void keep_first(size_t units);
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
  Time now() const;
  bool avoids_outages() const { return kind_ == Kind::kQueued && is_shared(); }

  // batch.cc: the units, and their errors.
  Result<> run_attempt();
  void on_conflict();
  void on_error(const Error& error);
  void run_halves();
  // `cause`: a request has timed out in a queue.
  void time_out_units(const Error* cause = nullptr);
  void separate_unreachable();
  Result<> find_earlier_runs();
  void pause();

  // batch_attempt.cc: the transaction.
  Timestamp age_of_next_attempt();
  void add_known_claims(txn::ClaimSet& claims) const;
  Result<> claim();
  void note_commit();

  const BatchWorld& world_;
  BatchExits& exits_;
  const std::string anchor_;
  TxnUnits units_;
  const Kind kind_;
  Timestamp unit_age_;  // the last age that an attempt has taken from a unit
  bool has_committed_ = false;
  size_t conflicts_ = 0;
  std::string conflict_;                    // the last key
  std::set<std::string, std::less<>> met_;  // keys of conflicts and waits
  Time executes_until_ = Time::max();
  size_t charge_max_ = SIZE_MAX;
  Backoff backoff_{Duration::millis(1), Duration::millis(64)};
  std::unique_ptr<RouterSender> sender_;
  std::unique_ptr<txn::Attempt> attempt_;
};

}  // namespace kahuna::node
