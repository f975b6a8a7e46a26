#include "kahuna/gateway/v1/transaction_locks.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "kahuna/access/users.h"
#include "kahuna/gateway/v1/explicit_locks.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/deadline.h"

namespace kahuna::gateway::v1 {
namespace {

// A client without the field `queue` never rolls back, so its locks may block others until they
// expire. It gets locks only against starvation, after this many conflicts.
constexpr uint32_t kConflictsBeforeClaim = 3;

txn::TransactionOptions claim_options() {
  return {.timeout = NodeClient::kTimeout, .restarts = true};
}

txn::Restart restart_after(Call& call, txn::ReadSet reads) {
  for (auto& [range, claim] : reads.claims) claim.held = false;  // the commit has released them
  const Input retry = call.in.message("retry");
  const std::vector<std::string_view> written = retry.all("written_keys");
  for (const std::string_view key : written)
    reads.claims[{partition::position_of(key), {}}].exclusive = true;
  if (written.empty())
    for (const auto& range : reads.ranges) reads.claims[range].exclusive = range.second.empty();
  txn::Attempt aborted(call.client, claim_options());
  aborted.adopt(reads);
  return aborted.restart();
}

}  // namespace

Result<TransactionState> claim_for_retry(Call& call, TransactionState aborted) {
  constexpr Duration kClaimIntervalMin = Duration::millis(10);
  TransactionState next{.age = aborted.age, .conflicts = aborted.conflicts + 1};
  if (call.in.flag("locks")) return next;
  if (!call.in.flag("queue") && next.conflicts < kConflictsBeforeClaim) return next;
  const txn::Restart restart = restart_after(call, std::move(aborted.reads));
  const Time end = std::min(call.client.settings.deadline, call.now() + NodeClient::kTimeout);
  const Deadline deadline(call.now(), end - call.now());
  for (;;) {
    const Time began = call.now();
    txn::Attempt attempt(call.client, claim_options(), next.age, restart);
    const auto claimed = await<Result<txn::Attempt::ContendedKeys>>(
        call.s, [&](auto done) { attempt.claim(std::move(done)); });
    next.restarts = claimed.has_value();
    if (claimed) next.reads = attempt.read_set();
    if (!attempt.is_overtaken() || !call.in.flag("queue")) return next;
    call.s.sleep_until(began + kClaimIntervalMin);
    if (call.now() >= deadline.end_of_wait())
      return fail(ErrorCode::kOverloaded, Reason::kQueueTimeout,
                  "the read timed out in the queue of the key " +
                      access::shown(attempt.restart().conflict) + "; send it again");
  }
}

txn::Attempt resume_to_end(Call& call, TransactionState state, txn::Isolation isolation) {
  // A read without `queue` does not pass the claims on. The reads name nearly the same keys.
  if (state.may_hold_locks && state.reads.claims.empty())
    for (const auto& range : state.reads.ranges | std::views::take(txn::kEntryKeysMax))
      state.reads.claims[range].held = true;
  txn::Attempt attempt(call.client,
                       {.isolation = isolation,
                        .timeout = NodeClient::kTimeout,
                        .runs_once = true,
                        .restarts = state.restarts,
                        .read_only = state.is_read_only},
                       state.age, {.failures = state.failures, .is_reserved = state.is_reserved});
  if (!state.has_explicit_locks()) {
    attempt.adopt(state.reads);
    return attempt;
  }
  // The first read of a key counts, so the oldest time comes last.
  state.earlier[state.reads.at].merge(state.reads.ranges);
  state.reads.ranges.clear();
  for (auto& [at, ranges] : state.earlier | std::views::reverse) {
    call.client.observe(at);
    attempt.adopt({.at = at, .ranges = std::move(ranges)});
  }
  attempt.adopt(state.reads);
  attempt.took_lock(act_as_lock_owner(call, state.age));
  return attempt;
}

void release_locks(Call& call, txn::Attempt& attempt) {
  attempt.give_up();
  call.client.await_replies(call.s);
}

}  // namespace kahuna::gateway::v1
