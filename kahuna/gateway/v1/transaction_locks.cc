#include "kahuna/gateway/v1/transaction_locks.h"

#include <ranges>
#include <utility>

#include "kahuna/partition/format/position.h"
#include "kahuna/partition/state/kinds.h"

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

TransactionState claim_for_retry(Call& call, TransactionState aborted) {
  TransactionState next{.age = aborted.age, .conflicts = aborted.conflicts + 1};
  if (call.backend.service.view().level() < kQueueLevel) return next;
  if (!call.in.flag("queue") && next.conflicts < kConflictsBeforeClaim) return next;
  txn::Attempt attempt(call.client, claim_options(), next.age,
                       restart_after(call, std::move(aborted.reads)));
  const auto claimed = await<Result<txn::Attempt::ContendedKeys>>(
      call.s, [&](auto done) { attempt.claim(std::move(done)); });
  next.restarts = claimed.has_value();
  if (claimed) next.reads = attempt.read_set();
  return next;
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
                        .restarts = state.restarts},
                       state.age, {.failures = state.failures, .is_reserved = state.is_reserved});
  attempt.adopt(state.reads);
  return attempt;
}

void release_locks(Call& call, txn::Attempt& attempt) {
  attempt.give_up();
  call.client.await_replies(call.s);
}

}  // namespace kahuna::gateway::v1
