// Serves the requests that take automatic locks (docs/internals/transactions.md): reads that queue, reads with a turn,
// `txn-claim` and `txn-acquire`. Each loop has one.
#pragma once

#include <optional>
#include <vector>

#include "kahuna/node/clock/timestamps.h"
#include "kahuna/node/transactions/read_check.h"
#include "kahuna/node/transactions/txn_locks.h"

namespace kahuna::txn {
struct Claims;  // schemas/txn.fbs
}

namespace kahuna::node {

class AutomaticLocks {
 public:
  static constexpr Duration kWaitMax = Duration::seconds(1);
  // A claim lasts as long as its transaction has taken so far, up to this, unless it is renewed.
  static constexpr Duration kClaimMax = Duration::seconds(1);

  // All outlive it.
  AutomaticLocks(Fibers& fibers, Service& service, Timestamps& timestamps, TxnMessages& messages,
                 TxnLocks& locks);

  // Of a `read` or a `txn-read` at its leader.
  bool queues(const Request& request) const;
  void serve(Call&& call) { spawn(&AutomaticLocks::read, std::move(call)); }

 private:
  class Claiming;

  Time now() const { return fibers_.clock().now(); }
  Time end_of_wait(const Request& request) const {
    return request.deadline.end_of_wait(now(), kWaitMax);
  }
  TxnLocks::Outcome lock(Suspend s, PartitionId partition, LockRequest request);
  // Waits for the earlier writes of these positions, and returns their newest version.
  Result<Timestamp> newest_version(Suspend s, PartitionId partition,
                                   const std::vector<CheckedRead>& reads, Timestamp age,
                                   Time deadline);
  // An ephemeral write waits for a round of confirmation, which a `txn-read` would overtake.
  void await_ephemeral_writes(Suspend s, std::string key, Time deadline);
  // The first snapshot from `at` on that shows the version.
  Result<Timestamp> snapshot_with(Suspend s, Timestamp version, Timestamp at, Time deadline);

  using Step = Result<Response> (AutomaticLocks::*)(Suspend s, Call& call, Time deadline);
  void spawn(Step step, Call&& call);
  // automatic_reads.cc
  Result<Response> read(Suspend s, Call& call, Time deadline);
  Result<Response> read_locked(Suspend s, Request& request, Timestamp age,
                               std::vector<CheckedRead> earlier, Time deadline);
  Response restart(std::string key);
  bool has_turn(const Request& request) const;
  // False: the read has waited in vain.
  bool take_turn(Suspend s, const Request& read, const Loss& turn, LockRequest wanted);
  Result<Response> read_in_turn(Suspend s, Call& call, Time deadline);
  // automatic_claims.cc
  Result<Response> claim(Suspend s, Call& call, Time deadline);
  Result<Response> acquire(Suspend s, Call& call, Time deadline);
  // Takes a turn at persistent keys of any partitions, as a claim takes its locks.
  bool claim_turn(Suspend s, const LockRequest& turn);
  Duration claim_lasts(const txn::Claims& claims, const std::vector<LockRange>& ranges) const;

  Fibers& fibers_;
  Service& service_;
  Timestamps& timestamps_;
  TxnMessages& messages_;
  TxnLocks& locks_;
};

}  // namespace kahuna::node
