// One run of two-phase commit. It lives on a fiber's stack, at the leader of the anchor's partition:
//
//   prepare all partitions; take the commit time; validate the reads at that time; have the anchor
//   decide; resolve the intents.
//
// CommitKeys sends the persistent keys of each step: at once (small_commit.h), or in pieces
// (large_commit.h). The run has the ephemeral ones (ephemeral_commit.h).
//
//   TXC1 the commit time is issued after every written key blocks readers, so it is above all
//        earlier reads and writes there. Leaders fetch it while they replicate their Prepares
//        (../ordering/prepare_times.h). Otherwise the run requests it after the last Prepare;
//   TXC2 the anchor's reply to Decide is the outcome, whatever the coordinator proposed;
//   TXC3 a client that has lost a reply sends its operation again, perhaps to another coordinator.
//        Each run has its own id and intents, and the anchor commits at most one run;
//   TXC4 keys that a partition refuses as out of its range are regrouped by the current map.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "kahuna/node/clock/timestamps.h"
#include "kahuna/node/transactions/ephemeral_commit.h"
#include "kahuna/node/transactions/txn_locks.h"

namespace kahuna::node {

// The surroundings of the runs of one loop. All outlive them.
struct CommitWorld {
  Service& service;
  TxnMessages& messages;
  Timestamps& timestamps;
  TxnLocks& locks;
  const partition::Map& map;
  size_t bytes_max = 0;  // of a command
};

// The steps in their order. False is a conflict.
class CommitKeys {
 public:
  virtual ~CommitKeys() = default;
  // An error ends the run without a decision.
  virtual Result<> begin() = 0;
  // After begin(): whether the anchor must decide for these keys alone.
  virtual bool needs_decision() const = 0;
  // Prepares the ephemeral keys, too.
  virtual Result<bool> prepare() = 0;
  virtual Result<bool> check(Timestamp at) = 0;
  // None: the outcome is unknown. `has_failed`: a step has ended with an error.
  virtual void end(const std::optional<TxnOutcome>& outcome, bool has_failed) = 0;
};

class CommitRun {
 public:
  using Writes = std::span<const txn::Write* const>;
  // The record at the anchor. It also names the ephemeral keys.
  struct Record {
    std::vector<std::string_view> keys;
    std::optional<partition::PositionRange> extent;  // in place of them
    std::vector<std::string_view> samples;           // as in txn::Extent
  };

  // `request` is the `commit`, and `body` its body. All outlive the run.
  CommitRun(Suspend fiber, const CommitWorld& world, const Request& request,
            const txn::Transaction& body, OperationId id);

  Response run(CommitKeys& keys);

  // --- for CommitKeys ---
  const CommitWorld& world() const { return world_; }
  const Request& request() const { return request_; }
  const txn::Transaction& body() const { return body_; }
  const OperationId& id() const { return id_; }
  const std::string& anchor() const { return request_.command.key; }
  Timestamp age() const { return age_; }
  Time deadline() const { return deadline_; }
  Time now() const { return s.fibers().clock().now(); }
  const std::vector<std::string>& ephemeral_keys() const { return ephemeral_.names(); }
  // After begin(). False: it only validates reads.
  bool has_outcome() const { return has_outcome_; }
  // The time of a valid run; else 0.
  Timestamp commit() const { return commit_; }
  bool has_met_a_lock() const { return refusal_ == txn::kLockedBody; }

  // Takes a timestamp for the blind writes. A partition then refuses a Prepare that arrives again
  // after its resolution.
  Result<Timestamp> date_writes();
  // Ephemeral writes need that.
  bool needs_dates() const { return ephemeral_.writes(); }
  // The ephemeral Prepares are under way between these two calls.
  void send_ephemeral_prepares() { ephemeral_.send_prepares({id_, age_, began_, deadline_}); }
  Result<bool> await_ephemeral_prepares() { return ephemeral_.await_prepares(s, refusal_); }
  // With `record` it goes to the anchor.
  Request prepare_request(Writes writes, const Record* record, bool is_piece) const;
  // For each successful response to such a request. False is a conflict.
  bool accept_prepare(Response& response);
  // Whether the Prepare of the key has validated that read, so that its intent guards it.
  static bool guards(const txn::Write& write, const txn::Read& read);
  Result<bool> check_reads(std::vector<CheckedRead> reads, Timestamp at);

  Suspend s;

 private:
  Result<bool> prepare_and_check(CommitKeys& keys);
  Result<Timestamp> commit_time();
  std::optional<TxnOutcome> decide(const std::string& note);

  const CommitWorld& world_;
  const Request& request_;
  const txn::Transaction& body_;
  const OperationId id_;
  const Time deadline_;
  const Timestamp age_;
  EphemeralCommit ephemeral_;
  bool has_outcome_ = false;
  Timestamp began_;          // of date_writes(); 0: it has needed none
  Timestamp newest_intent_;  // the highest version that a Prepare has drawn
  Timestamp leaders_time_;   // the highest time that a Prepare has got
  bool lacks_a_time_ = false;
  Timestamp commit_;
  std::string refusal_;  // the body of the response after a conflict
};

}  // namespace kahuna::node
