// The work of one request in the runner (runner.h): a script, a plan, or commands of Redis.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/txn/attempt.h"

namespace kahuna::node {

class Batch;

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
  // It has waited behind other transactions until it was due. Its sender may come back with `age`.
  virtual void time_out(std::string reason) { abort(std::move(reason), /*is_recorded=*/false); }
  // Precedes a timeout behind other transactions. True: the unit stays, and is due after `now`.
  virtual bool wait_longer(Time /*now*/) { return false; }

  // It waits for no further attempt from then on.
  Time due() const { return std::min(waits_until, deadline); }

  OperationId receipt;         // client 0: it has none
  bool may_have_run = false;   // the anchor is asked first
  bool no_wait = false;        // an explicit lock aborts it
  bool is_ephemeral = false;   // its keys and its receipt lie in one ephemeral store; it runs alone
  bool is_optimistic = false;  // alone, its first attempt takes no locks, and passes turns
  bool has_waited = false;     // it has come with its age
  Time deadline;               // of its commit
  Time waits_until = Time::max();
  Timestamp age;       // its place in all queues; 0: the runner assigns one
  txn::ClaimSet held;  // automatic locks that this age holds already; only for a unit alone
  Timestamp observed;  // its writes get higher versions
  size_t bytes = 0;
  std::vector<std::string> written;  // the keys that it may write, as far as they are known
};

using TxnUnits = std::vector<std::shared_ptr<TxnUnit>>;

// The reason for TxnUnit::time_out(). `key` may be empty.
std::string waited_behind(std::string_view key);

}  // namespace kahuna::node
