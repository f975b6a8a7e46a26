// Reads that queue for a contended key: those of transactions, and plain ones with a turn.
#include "kahuna/node/transactions/automatic_locks.h"
#include "kahuna/node/transactions/write_locks.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"
#include "runtime/sync.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

LockRequest read_lock(const Request& request, Timestamp age, Time until) {
  const std::string position = partition::position_of(request.command.key);
  return {.terms = {.kind = LockKind::kAutomatic,
                    .owner = automatic_owner(age),
                    .age = age,
                    .lasts = kShortLock,
                    .is_speculative = true},
          .ranges = {{lock_position(position, request.ephemeral)}},
          .piece = request.ephemeral ? std::string(partition::space_start(position)) : "",
          .until = until};
}

uint64_t reader_of(const Request& read) {
  return read.command.operation.sequence;
}

}  // namespace

bool AutomaticLocks::queues(const Request& request) const {
  return locks_.has_contended_keys() && !request.command.value.empty() &&
         locks_.is_contended(
             lock_position(partition::position_of(request.command.key), request.ephemeral));
}

Response AutomaticLocks::restart(std::string key) {
  SOMETIMES(read_ends_its_attempt);
  ++service_.activity().contention.attempts;
  locks_.on_conflict(key);
  return {.answer = Answer::kNotFound, .queued = txn::Queued::kRestart, .value = std::move(key)};
}

Result<Response> AutomaticLocks::read(Suspend s, Call& call, Time deadline) {
  Request& request = call.request;
  const std::string value = std::exchange(request.command.value, {});
  const PartitionId partition =
      service_.view().partition_of(request.command.key, request.ephemeral);
  request.age = {};
  request.own = true;
  request.forwarded = false;
  const auto queue = Body<txn::Queue>::read(value);
  if (!queue || all((*queue)->earlier()).size() > txn::kQueuedReadsMax)
    return fail(ErrorCode::kInvalid, "the transaction is malformed");
  if (request.at == kFresh) {
    ASSIGN_OR_RETURN(request.at, timestamps_.next(s, deadline));
  }
  std::vector<CheckedRead> earlier;
  for (const txn::Read* each : all((*queue)->earlier())) {
    earlier.push_back({text_of(each->from()), text_of(each->to()), request.at});
    RETURN_IF_ERROR(validate(earlier.back()));
  }
  const Timestamp age = (*queue)->age() != 0 ? Timestamp((*queue)->age()) : locks_.new_age();
  LockRequest wanted = read_lock(request, age, end_of_wait(request));
  wanted.terms.restarts = true;
  wanted.terms.depth = (*queue)->locks() + ((*queue)->has_claimed() ? kLastClaimDepth : 0);
  if (!(*queue)->has_claimed()) wanted.terms.lasts = locks_.read_lock_lasts(wanted.ranges[0].from);
  TxnLocks::Outcome locked = lock(s, partition, std::move(wanted));
  Result<Response> response = fail(locked.error());
  // After a timeout it reads without the lock: it may never write.
  if (locked.end == TxnLocks::End::kRefused)
    response = restart(std::move(locked.key));
  else if (locked.end != TxnLocks::End::kNotLeader && call.responder->is_there())
    response = read_locked(s, request, age, std::move(earlier), deadline);
  if (response)
    response->age = age;
  else
    locks_.release(partition, automatic_owner(age));
  return response;
}

Result<Response> AutomaticLocks::read_locked(Suspend s, Request& request, Timestamp age,
                                             std::vector<CheckedRead> earlier, Time deadline) {
  const Timestamp before = request.at;
  if (request.ephemeral) {
    await_ephemeral_writes(s, request.command.key, deadline);
  } else {
    const CheckedRead key{partition::position_of(request.command.key), {}, kLatest};
    const PartitionId partition = service_.view().partition_of(request.command.key);
    ASSIGN_OR_RETURN(const Timestamp newest, newest_version(s, partition, {key}, age, deadline));
    ASSIGN_OR_RETURN(request.at, snapshot_with(s, newest, before, deadline));
  }
  std::string changed = request.command.key;
  const ReadCheck check{messages_, *service_.view().map(), {}, age, request.at, deadline, &changed};
  // It outlives a fiber that is cancelled.
  const auto read = std::make_shared<std::pair<Response, WaitGroup>>();
  read->second.add(1);
  messages_.cluster().send(std::move(request), deadline, [read](Response&& response) {
    read->first = std::move(response);
    read->second.done();
  });
  if (check.at != before && !earlier.empty()) {
    SOMETIMES(snapshot_moves);
    const Result<bool> holds = check_reads(s, check, std::move(earlier));
    if (!holds || !*holds) return restart(std::move(changed));
  }
  read->second.wait(s);
  Response& response = read->first;
  if (!response.ok()) return fail(std::move(response.error));
  response.queued = txn::Queued::kLocked;
  return std::move(response);
}

// --- turns ---

bool AutomaticLocks::has_turn(const Request& request) const {
  return locks_.has_turns() && request.at == kLatest && !request.own && !request.is_local &&
         locks_.has_turn(
             lock_position(partition::position_of(request.command.key), request.ephemeral),
             reader_of(request));
}

bool AutomaticLocks::take_turn(Suspend s, const Request& read, const Loss& turn,
                               LockRequest wanted) {
  const PartitionId partition = service_.view().partition_of(read.command.key, read.ephemeral);
  const Time until = wanted.until;
  // The reader's earlier read has taken this key too.
  const LockRequest write{{.client = turn.client, .validates = true}, wanted.ranges};
  const LockTable* table = locks_.table(partition);
  if (turn.restart.claims.size() > 1 && table && table->rank_of(write)) return true;
  wanted.terms = locks_.turn_terms(wanted.ranges[0].from, turn.age, turn.client);
  // The holder of a later key would wait for this one, so the turn takes all its keys now.
  for (const auto& [range, claim] : turn.restart.claims)
    if (range.first != wanted.ranges[0].from) wanted.ranges.push_back({range.first});
  if (wanted.ranges.size() > 1 && !read.ephemeral) return claim_turn(s, wanted);
  if (lock(s, partition, std::move(wanted)).end != TxnLocks::End::kGranted) return false;
  const CheckedRead key{partition::position_of(read.command.key), {}, kLatest};
  if (read.ephemeral)
    await_ephemeral_writes(s, read.command.key, until);
  else
    (void)newest_version(s, partition, {key}, turn.age, until);
  return true;
}

// The read is as valid without its turn, so no failure of the first steps ends it.
Result<Response> AutomaticLocks::read_in_turn(Suspend s, Call& call, Time deadline) {
  Request& request = call.request;
  const Time until = now() + std::min(kWaitMax, (deadline - now()) / 4);
  LockRequest wanted = read_lock(request, {}, until);
  const std::string position = wanted.ranges[0].from;
  if (const auto turn = locks_.take_turn(position, reader_of(request))) {
    SOMETIMES(read_gets_a_turn);
    if (!take_turn(s, request, *turn, std::move(wanted))) locks_.keep_place(position, *turn);
    locks_.on_read_in_turn(position);
  }
  request.own = true;
  request.forwarded = false;
  // One attempt: the sender's own rules decide about another.
  return await<Response>(s, [&](auto done) {
    service_.ask(std::move(request),
                 [done = std::move(done)](Response&& read) mutable { done(std::move(read)); });
  });
}

}  // namespace kahuna::node
