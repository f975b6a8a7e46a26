#include "kahuna/node/transactions/write_queue.h"

#include <utility>

#include "kahuna/node/transactions/write_locks.h"
#include "runtime/check.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

bool has_conditions(const partition::Command& command) {
  if (command.kind != partition::kCommit) return false;
  const auto body = Body<txn::Transaction>::read(command.body);
  return body && !all((*body)->conditions()).empty();
}

bool has_failed_conditions(const partition::Reply& reply) {
  const auto results = Body<txn::Results>::read(reply.body);
  return reply.outcome == partition::Outcome::kDone && results && !(*results)->held();
}

}  // namespace

bool WriteQueue::is_locked(PartitionId partition, const partition::Command& command,
                           bool ephemeral) {
  const LockTable* table = locks_.table(partition);
  return table != nullptr && table->explicit_locks() > 0 &&
         locks_.is_locked(partition, lock_request_of(command, ephemeral));
}

bool WriteQueue::is_held(PartitionId partition, const std::string& position) const {
  const LockTable* table = locks_.table(partition);
  return table != nullptr && table->covers(position);
}

bool WriteQueue::concerns(PartitionId partition, const partition::Command& command,
                          bool ephemeral) const {
  const partition::Kind& kind = partition::properties_of(command.kind);
  if (kind.keys == partition::KeyPlace::kInWrites || kind.resolves_intents) return true;
  const LockTable* table = locks_.table(partition);
  return is_compare_and_swap(command) ||
         (table != nullptr &&
          table->covers(lock_position(partition::position_of(command.key), ephemeral)));
}

void WriteQueue::admit(Write& write, Callback<void(std::optional<Response>)> then) {
  const partition::Kind& kind = partition::properties_of(write.command.kind);
  if (kind.resolves_intents) return admit_resolution(write, std::move(then));
  LockRequest request = lock_request_of(write.command, write.ephemeral);
  if (!write.age) write.age = request.terms.age ? request.terms.age : locks_.new_age();
  request.terms.age = write.age;
  request.until = write.until;
  if (const LockTable* table = locks_.table(write.partition);
      table && (request.terms.session.session != 0 || is_optimistic(request.terms)))
    request.terms.rank = table->rank_of(request);
  if (locks_.has_turns() && is_optimistic(request.terms)) locks_.on_conditional_write(request);
  const bool is_transaction = kind.keys == partition::KeyPlace::kInWrites;
  if ((is_transaction || request.terms.validates) && !request.terms.is_piece)
    await_outcome(write, request);
  // Explicit locks on ephemeral keys bind only the writes that do not wait.
  if ((request.ranges.empty() && !request.terms.is_piece) ||
      (!kind.writes_intents && !locks_.table(write.partition)) ||
      (write.ephemeral && locks_.is_locked(write.partition, request)))
    return then(std::nullopt);
  const bool is_prepare = request.terms.is_prepare;
  locks_.acquire(
      write.partition, std::move(request),
      [this, is_prepare, then = std::move(then)](const TxnLocks::Outcome& outcome) mutable {
        CHECK(is_prepare || outcome.end != TxnLocks::End::kRefused);  // LR4
        then(refusal_after(outcome));
      });
}

std::optional<Response> WriteQueue::refusal_after(const TxnLocks::Outcome& outcome) {
  using enum TxnLocks::End;
  // After a change of leader or a split, the partition refuses it with the new route.
  if (outcome.end <= kSkipped || outcome.end == kNotLeader) return std::nullopt;
  if (outcome.end == kRefused) {
    locks_.on_conflict(outcome.key, {{partition::position_of(outcome.key)}});
    return Response{.answer = Answer::kNotSet, .body = partition::conflict_body(outcome.key)};
  }
  Error error = outcome.error();
  // Clients and frontends would take kTimeout for an outage.
  if (outcome.end == kTimedOut)
    error = {ErrorCode::kOverloaded, error.reason, "the write timed out in a queue: " + error.text};
  return Response{.error = std::move(error)};
}

void WriteQueue::admit_resolution(Write& write, Callback<void(std::optional<Response>)> then) {
  const PartitionId id = write.partition;
  const bool is_final = write.command.kind == partition::kResolve;
  std::vector<partition::TransactionName> names;
  if (write.command.kind == partition::kDecide)
    names.push_back(partition::name_of(write.command.operation));
  else if (const auto body = Body<txn::Resolve>::read(write.command.body);
           body && !(*body)->more_follow())
    for (const txn::Resolution* each : all((*body)->transactions()))
      names.emplace_back(each->id()->client(), each->id()->sequence());
  write.on_reply = [this, id, names](const auto& reply) {
    if (!reply) return;
    for (const partition::TransactionName& name : names) {
      intents_.on_resolved(name);
      locks_.release(id, {name.first, name.second});
    }
  };
  then(std::nullopt);
  // The next holders need not wait for this entry.
  if (is_final)
    for (const auto& [client, sequence] : names) locks_.release(id, {client, sequence});
}

void WriteQueue::await_outcome(Write& write, const LockRequest& request) {
  const bool is_plan = is_optimistic(request.terms) && has_conditions(write.command);
  write.on_reply = [this, &write, request = request,
                    is_plan](const Result<partition::Reply>& reply) {
    const std::string_view body = reply ? std::string_view(reply->body) : "";
    if (reply && is_optimistic(request.terms)) note_conditions(write, request, *reply, is_plan);
    if (request.terms.is_prepare && reply && reply->outcome == partition::Outcome::kDone &&
        body.starts_with(static_cast<char>(partition::Verdict::kPrepared)))
      return;
    if (reply && reply->outcome == partition::Outcome::kNotSet &&
        !partition::conflict_in(body).empty())
      locks_.on_conflict(partition::conflict_in(body), request.ranges);
    locks_.release(write.partition, request.terms.owner);
  };
}

// A transaction that has lost claims its keys itself. Other losers earn a turn at each key that they write.
void WriteQueue::note_conditions(const Write& write, const LockRequest& request,
                                 const partition::Reply& reply, bool is_plan) {
  constexpr size_t kTurnsMax = 16;
  const bool is_plain =
      partition::properties_of(write.command.kind).keys != partition::KeyPlace::kInWrites;
  const bool has_lost = is_plan ? has_failed_conditions(reply)
                                : is_plain && reply.outcome == partition::Outcome::kNotSet;
  if (request.ranges.size() > 2 * kTurnsMax) return;
  if (!has_lost && (reply.outcome != partition::Outcome::kDone || !locks_.has_turns())) return;
  has_lost ? locks_.on_lost(write.partition, request) : locks_.on_won(write.partition, request);
  if (is_plain && !request.ranges.empty()) locks_.on_swap(request, reply.revision, !has_lost);
}

}  // namespace kahuna::node
