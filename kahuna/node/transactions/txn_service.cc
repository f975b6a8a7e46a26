#include "kahuna/node/transactions/txn_service.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/transactions/plans.h"
#include "kahuna/node/transactions/write_locks.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

TxnService::TxnService(Host& host, Fibers& fibers, Service& service, Router& router,
                       Timestamps& timestamps, const partition::Map& map, size_t bytes_max)
    : map_(map),
      messages_(host, router),
      intents_(host, fibers, messages_),
      locks_(host, service.activity(),
             {.owner_of = [&map](std::string_view position) { return map.owner_of(position).id; },
              .leads = [&service](PartitionId id) { return service.view().leads(id); },
              .now = [&service] { return service.view().marks().version; }}),
      coordinator_(host, fibers, service, router, timestamps, messages_, locks_, map, bytes_max),
      automatic_(fibers, service, timestamps, messages_, locks_),
      runner_(host, fibers, service, router, locks_),
      reservations_(host, service),
      uploads_(host, service, bytes_max / 2,
               [this, &host](Call&& call, std::shared_ptr<const Uploaded> uploaded) {
                 if (uploaded && uploaded->is_plan)
                   return run_plan(runner_, host.clock->now(), std::move(call),
                                   std::move(uploaded));
                 coordinator_.commit(std::move(call), std::move(uploaded));
               }) {
  service.links().barrier = this;
  const auto lock = [this](Call&& call) {
    locks_.serve(std::move(call.request), std::move(call.done));
  };
  const auto check = [this](const Request& request, PartitionId id) {
    return refuse_split_ephemeral(request, id);
  };
  // One log entry carries out a transaction that writes in a single partition.
  const auto needs_coordinator = [this](const Request& request, PartitionId id) {
    if (request.ephemeral) return false;
    return !is_single_partition(request, id) ||
           (request.kind() == partition::kCommit && partition::only_reads(request.command.body));
  };
  const auto show_orphan = [this, &service](const Request& request,
                                            PartitionId id) -> std::optional<Response> {
    if (request.limit != kShowOrphan || !service.view().leads(id)) return std::nullopt;
    if (coordinator_.is_progressing(request.command.operation))
      return Response{.answer = Answer::kFound, .value = std::string(kProgressing)};
    const bool is_own = request.command.operation.client == coordinator_.client();
    return Response{.answer = Answer::kFound, .value = std::string(is_own ? "" : kOrphaned)};
  };
  Handlers& handlers = service.handlers();
  handlers.add(partition::kTxnShow, {.check = show_orphan});
  handlers.add(partition::kTxnLock, {.serve = lock});
  handlers.add(partition::kTxnUnlock, {.serve = lock});
  handlers.add(partition::kTxnConfirm,
               {.serve = std::bind_front(&Coordinator::confirm, &coordinator_)});
  handlers.add(partition::kCommit,
               {.check = check,
                .accepts =
                    [needs_coordinator, &service](const Request& request, PartitionId id) {
                      const bool is_spread =
                          Uploads::has_pieces(request) || needs_coordinator(request, id);
                      // Such a plan sends a commit for each of its attempts.
                      if (!is_spread || !is_plan(request)) ++service.activity().contention.attempts;
                      return is_spread;
                    },
                .serve =
                    [this, &service, &host](Call&& call) {
                      if (Uploads::has_pieces(call.request))
                        return uploads_.commit(std::move(call));
                      if (!is_plan(call.request)) return coordinator_.commit(std::move(call));
                      run_plan(runner_, service.view().level(), host.clock->now(), std::move(call));
                    }});
  handlers.add(partition::kTxnRead,
               {.check = check,
                .accepts =
                    [this, needs_coordinator](const Request& request, PartitionId id) {
                      return automatic_.queues(request) || needs_coordinator(request, id);
                    },
                .serve =
                    [this](Call&& call) {
                      if (automatic_.queues(call.request)) return automatic_.serve(std::move(call));
                      coordinator_.read(std::move(call));
                    }});
}

bool TxnService::is_single_partition(const Request& request, PartitionId partition) const {
  const auto lies_in =
      request.kind() == partition::kCommit ? partition::lies_in : partition::earlier_reads_lie_in;
  const partition::Descriptor& owner = *map_.find(partition);
  return request.ephemeral ? lies_in(partition::whole_spaces(owner), request.command.body)
                           : lies_in(owner, request.command.body);
}

std::optional<Response> TxnService::refuse_split_ephemeral(const Request& request,
                                                           PartitionId partition) const {
  if (!request.ephemeral || is_single_partition(request, partition)) return std::nullopt;
  if (partition::properties_of(request.kind()).writes())
    return Response{.error = {ErrorCode::kInvalid, std::string(kEphemeralKeysApart)}};
  // A split has separated the buckets of a script. The script starts again, as after a conflict.
  const auto conflict = [](auto& builder) { return txn::CreateChecked(builder, /*holds=*/false); };
  return Response{.answer = Answer::kFound, .body = make_body(conflict)};
}

// --- writes ---

bool TxnService::is_locked(PartitionId partition, const partition::Command& command,
                           bool ephemeral) {
  const txn::LockTable* table = locks_.table(partition);
  return table != nullptr && table->explicit_locks() > 0 && !MUTANT(writes_pass_locks) &&
         locks_.is_locked(partition, lock_request_of(command, ephemeral));
}

bool TxnService::is_held(PartitionId partition, const std::string& position) const {
  const txn::LockTable* table = locks_.table(partition);
  return (table != nullptr && table->covers(position)) ||
         reservations_.blocks(partition, position, kLatest);
}

bool TxnService::concerns(PartitionId partition, const partition::Command& command,
                          bool ephemeral) const {
  const partition::Kind& kind = partition::properties_of(command.kind);
  if (kind.keys == partition::KeyPlace::kInWrites || kind.resolves_intents) return true;
  if (!reservations_.empty() &&
      reservations_.blocks(partition, partition::position_of(command.key), kLatest))
    return true;
  const txn::LockTable* table = locks_.table(partition);
  return table != nullptr && !MUTANT(writes_pass_locks) &&
         table->covers(lock_position(partition::position_of(command.key), ephemeral));
}

void TxnService::admit(Write& write, Callback<void(std::optional<Response>)> then) {
  const partition::Kind& kind = partition::properties_of(write.command.kind);
  if (kind.resolves_intents) {
    const PartitionId id = write.partition;
    const std::vector<partition::TransactionName> names = await_resolution(write);
    then(std::nullopt);
    // The outcome is final, so the next holders need not wait for this entry.
    if (kind.number == partition::kResolve)
      for (const auto& [client, sequence] : names) locks_.release(id, {client, sequence});
    return;
  }
  txn::LockRequest request = lock_request_of(write.command, write.ephemeral);
  if (!write.age) write.age = request.terms.age ? request.terms.age : locks_.new_age();
  request.terms.age = write.age;
  request.until = write.until;
  if (!reservations_.empty() && !write.ephemeral && reservations_.blocks(write.partition, request))
    return await_reservation(write, std::move(then));
  const PartitionId id = write.partition;
  const txn::LockTerms terms = request.terms;
  if (terms.lasts > Duration()) {
    await_locks(write, std::move(request), std::move(then));
    // This attempt has become small.
    if (!reservations_.empty()) reservations_.release(id, terms.age);
  } else if (locks_.is_locked(id, request)) {
    await_locks(write, std::move(request), std::move(then));
  } else {
    // A piece passes automatic locks, since their holders may be waiting for its reservation.
    then(std::nullopt);
    locks_.release(id, txn::automatic_owner(terms.age));
  }
}

void TxnService::await_reservation(Write& write, Callback<void(std::optional<Response>)> then) {
  reservations_.wait(
      write.partition, write.until, [this, &write, then = std::move(then)](bool has_ended) mutable {
        if (has_ended) return admit(write, std::move(then));
        then(
            Response{.error = {ErrorCode::kOverloaded, Reason::kQueueTimeout,
                               "the write timed out in a queue: a large transaction has its key"}});
      });
}

void TxnService::await_locks(Write& write, txn::LockRequest request,
                             Callback<void(std::optional<Response>)> then) {
  const partition::Kind& kind = partition::properties_of(write.command.kind);
  if (kind.keys == partition::KeyPlace::kInWrites) await_outcome(write, request);
  // Explicit locks on ephemeral keys bind only the writes that do not wait.
  if (request.ranges.empty() || (!kind.writes_intents && !locks_.table(write.partition)) ||
      (write.ephemeral && locks_.is_locked(write.partition, request)))
    return then(std::nullopt);
  locks_.acquire(
      write.partition, std::move(request),
      [this, then = std::move(then)](const TxnLocks::Outcome& outcome) mutable {
        // After a change of leader or a split, the partition refuses it with the new route.
        if (outcome.end <= TxnLocks::End::kSkipped || outcome.end == TxnLocks::End::kNotLeader)
          return then(std::nullopt);
        // Clients and frontends would take kTimeout for an outage.
        if (outcome.end == TxnLocks::End::kTimedOut)
          return then(
              Response{.error = {ErrorCode::kOverloaded, Reason::kQueueTimeout,
                                 "the write timed out in a queue: " + outcome.error().text}});
        if (outcome.end != TxnLocks::End::kRefused) return then(Response{.error = outcome.error()});
        locks_.on_conflict(outcome.key, {{partition::position_of(outcome.key)}});
        then(Response{.answer = Answer::kNotSet, .body = partition::conflict_body(outcome.key)});
      });
}

std::vector<partition::TransactionName> TxnService::await_resolution(Write& write) {
  std::vector<partition::TransactionName> names;
  if (write.command.kind == partition::kDecide)
    names.push_back(partition::name_of(write.command.operation));
  else if (const auto body = Body<txn::Resolve>::read(write.command.body);
           body && !(*body)->more_follow())
    for (const txn::Resolution* each : all((*body)->transactions()))
      names.emplace_back(each->id()->client(), each->id()->sequence());
  write.on_reply = [this, id = write.partition, names](const auto& reply) {
    if (!reply) return;
    for (const partition::TransactionName& name : names) {
      intents_.on_resolved(name);
      locks_.release(id, {name.first, name.second});
    }
  };
  return names;
}

void TxnService::await_outcome(Write& write, const txn::LockRequest& request) {
  // A transaction that cannot claim keeps the locks of its reads for its next attempt.
  txn::LockRequest kept{.terms = {.kind = txn::LockKind::kRead,
                                  .owner = txn::automatic_owner(write.age),
                                  .age = write.age,
                                  .lasts = txn::kShortLock / 2,
                                  .validates = true}};
  if (const txn::LockTable* table = locks_.table(write.partition); table && !request.terms.restarts)
    for (auto& [range, kind] : table->locks_of(kept.terms.owner))
      kept.ranges.push_back(std::move(range));
  kept.until = write.until;
  write.on_reply = [this, id = write.partition, request = request,
                    kept = std::move(kept)](const Result<partition::Reply>& reply) {
    const std::string_view body = reply ? std::string_view(reply->body) : "";
    if (request.terms.is_prepare && reply && reply->outcome == partition::Outcome::kDone &&
        body.starts_with(static_cast<char>(partition::Verdict::kPrepared)))
      return;
    if (reply && reply->outcome == partition::Outcome::kNotSet &&
        !partition::conflict_in(body).empty()) {
      locks_.on_conflict(partition::conflict_in(body), request.ranges);
      if (!kept.ranges.empty()) locks_.acquire(id, kept, [](const TxnLocks::Outcome&) {});
    }
    locks_.release(id, request.terms.owner);
  };
}

}  // namespace kahuna::node
