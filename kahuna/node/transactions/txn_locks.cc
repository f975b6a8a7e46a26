#include "kahuna/node/transactions/txn_locks.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/kinds.h"
#include "kahuna/partition/position.h"
#include "kahuna/partition/transactions.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

using txn::LockRange;
using txn::LockRequest;

LockRange range_at(std::string position) {
  std::string end = position;
  end.back() = '\x02';
  return {std::move(position), std::move(end)};
}

Response locked(uint64_t session, uint64_t client = 0) {
  return {.answer = Answer::kDone, .body = make_body([=](auto& builder) {
                                     return txn::CreateLocked(builder, session, client);
                                   })};
}

// The positions that a command writes, as lock requests that acquire nothing.
std::vector<LockRequest> writes_of(const partition::Command& command) {
  const bool is_commit = command.kind == partition::kCommit;
  if (command.kind == partition::kTxnLock)
    return {{.range = range_at(command.value),
             .owner = {command.operation.client, command.operation.sequence}}};
  if (!is_commit && command.kind != partition::kPrepare) {
    const partition::Kind* kind = partition::find_kind(command.kind);
    if (!kind || kind->checks_itself) return {};
    return {{.range = range_at(partition::position_of(command.key))}};
  }
  std::vector<LockRequest> claims;
  const auto [client, session] = partition::session_of(command);
  const txn::LockOwner owner{client, session};
  for (std::string& position : partition::positions_written(command))
    claims.push_back({.range = range_at(std::move(position)),
                      .owner = owner,
                      .age = partition::age_of(command)});
  return claims;
}

}  // namespace

std::string TxnLocks::ephemeral_position(std::string position) {
  constexpr size_t kPrefixBytes = 10;  // kahuna/partition/position.h
  // Inside a key, 00 is followed by FF or 01.
  return position.insert(kPrefixBytes, std::string("\0\4", 2));
}

partition::Command TxnLocks::ephemeral_write(std::string_view key) {
  partition::Command command;
  command.kind = partition::kTxnLock;
  command.value = ephemeral_position(partition::position_of(key));
  return command;
}

std::vector<partition::Command> TxnLocks::ephemeral_writes(const partition::Command& commit) {
  const auto [client, session] = partition::session_of(commit);
  std::vector<partition::Command> writes;
  for (std::string& position : partition::positions_written(commit)) {
    partition::Command& write = writes.emplace_back();
    write.kind = partition::kTxnLock;
    write.operation = {.client = client, .sequence = session};
    write.value = ephemeral_position(std::move(position));
  }
  return writes;
}

void TxnLocks::serve(Request&& request, Done done) {
  const auto body = Body<txn::Lock>::read(request.command.body);
  const std::string from = body ? text_of((*body)->from()) : std::string();
  if (from.empty())
    return done(Response{.error = {ErrorCode::kInvalid, "the request's body is not understood"}});
  const std::string piece = (*body)->piece() ? text_of((*body)->piece()) : from;
  const PartitionId partition = owner_of_(piece);
  const txn::LockOwner owner{
      request.command.operation.client,
      (*body)->session() != 0 ? (*body)->session() : request.command.operation.sequence};
  const LockRange range = (*body)->to() ? LockRange{from, text_of((*body)->to())} : range_at(from);
  if (request.kind() == partition::kTxnUnlock) {
    if (const auto table = tables_.find(partition); table != tables_.end()) {
      (*body)->firm() ? table->second.release(owner, range) : table->second.release(owner);
      changed(partition);
    }
    return done(locked(owner.session));
  }
  LockRequest claim{.range = range,
                    .exclusive = (*body)->exclusive(),
                    .firm = (*body)->firm(),
                    .owner = owner,
                    .age = Timestamp((*body)->age()),
                    .lasts = kLasts,
                    .piece = piece};
  if ((*body)->lasts_ms() > 0)
    claim.lasts = std::min(Duration::millis(static_cast<int64_t>(std::min<uint64_t>(
                               (*body)->lasts_ms(), uint64_t(kLastsMax.nanos() / 1'000'000)))),
                           kLastsMax);
  txn::LockTable& table = tables_[partition];
  if (table.size() >= txn::LockTable::kMax)
    return done(Response{
        .error = {ErrorCode::kOverloaded, "transactions hold too many locks in this partition"}});
  const Time now = host_.clock->now();
  table.renew(owner, now);
  if (table.lock(claim, now)) {
    changed(partition);
    return done(locked(owner.session));
  }
  if (claim.firm || request.age == kNoWait) {
    const txn::LockOwner holder = table.blocker_of(claim);
    Response refused = locked(holder.session, holder.client);
    refused.answer = Answer::kNotSet;
    return done(std::move(refused));
  }
  SOMETIMES(transaction_waits_for_a_lock);
  const uint64_t number = next_++;
  table.wait(number, std::move(claim), /*holds=*/true);
  waiters_.emplace(
      number, Waiter{partition, piece, std::move(done), {}, now + request.timeout, owner.session});
  arm();
}

bool TxnLocks::passes(PartitionId partition, const partition::Command& command) {
  if (tables_.empty() || MUTANT(writes_pass_locks)) return true;
  const auto table = tables_.find(partition);
  if (table == tables_.end()) return true;
  const std::vector<LockRequest> claims = writes_of(command);
  const Time now = host_.clock->now();
  for (const LockRequest& claim : claims)
    if (!table->second.may_write(claim, now)) return false;
  if (!claims.empty() && claims[0].owner.session != 0) {
    table->second.release(claims[0].owner);
    // Posted, so that the waiters follow this command in the log.
    host_.scheduler->post(lifetime_.guard([this, partition] {
      if (tables_.contains(partition)) changed(partition);
    }));
  }
  return true;
}

bool TxnLocks::await(PartitionId partition, const partition::Command& command,
                     Callback<void()> resume) {
  SOMETIMES(write_waits_for_a_lock);
  txn::LockTable& table = tables_[partition];
  if (table.size() >= txn::LockTable::kMax) return false;
  const Time now = host_.clock->now();
  for (LockRequest& claim : writes_of(command)) {
    if (table.may_write(claim, now)) continue;
    const uint64_t number = next_++;
    waiters_.emplace(number,
                     Waiter{partition, claim.range.from, {}, std::move(resume), now + kWriteWaits});
    table.wait(number, std::move(claim), /*holds=*/false);
    arm();
    return true;
  }
  if (table.empty()) tables_.erase(partition);
  resume();
  return true;
}

void TxnLocks::changed(PartitionId partition) {
  txn::LockTable& table = tables_.at(partition);
  const std::vector<uint64_t> granted = table.resolve(host_.clock->now());
  if (table.empty()) tables_.erase(partition);
  for (const uint64_t number : granted)
    if (const auto waiter = waiters_.find(number); waiter != waiters_.end())
      answer(number, locked(waiter->second.session));
  arm();
}

void TxnLocks::answer(uint64_t number, Response&& response) {
  auto waiter = waiters_.extract(number);
  if (waiter.empty()) return;  // answered during another waiter's callback
  if (waiter.mapped().resume) return waiter.mapped().resume();
  waiter.mapped().done(std::move(response));
}

void TxnLocks::leader_changed() {
  std::vector<uint64_t> gone;
  for (const auto& [number, waiter] : waiters_) {
    if (leads_(waiter.partition) && owner_of_(waiter.position) == waiter.partition) continue;
    gone.push_back(number);
    if (const auto table = tables_.find(waiter.partition); table != tables_.end())
      table->second.drop(number);
  }
  for (auto& table : tables_)
    table.second.release_if(
        [&](const LockRequest& held) { return owner_of_(held.piece) != table.first; });
  std::erase_if(tables_, [this](const auto& table) { return !leads_(table.first); });
  for (const uint64_t number : gone)
    answer(number, {.error = {ErrorCode::kNotLeader, "the partition's leader changed meanwhile"}});
  resolve_all();
}

void TxnLocks::arm() {
  // A write may have released the last lock of a table, which then has no deadline.
  std::erase_if(tables_, [](const auto& table) { return table.second.empty(); });
  Time next = Time::max();
  for (const auto& [partition, table] : tables_) next = std::min(next, table.next_end());
  for (const auto& [number, waiter] : waiters_) next = std::min(next, waiter.until);
  if (next == Time::max()) return timer_.cancel();
  if (next != timer_.deadline()) timer_.start_at(next, [this] { on_timer(); });
}

void TxnLocks::on_timer() {
  const Time now = host_.clock->now();
  std::vector<uint64_t> over;
  for (const auto& [number, waiter] : waiters_)
    if (waiter.until <= now) over.push_back(number);
  for (const uint64_t number : over) {
    const auto waiter = waiters_.find(number);
    if (waiter == waiters_.end()) continue;
    if (const auto table = tables_.find(waiter->second.partition); table != tables_.end())
      table->second.drop(number);
    answer(number, {.error = {ErrorCode::kTimeout, "an older transaction holds the lock"}});
  }
  if (!MUTANT(transaction_locks_outlast_their_time)) resolve_all();
}

void TxnLocks::resolve_all() {
  std::vector<PartitionId> partitions;
  for (const auto& [partition, table] : tables_) partitions.push_back(partition);
  for (const PartitionId partition : partitions)
    if (tables_.contains(partition)) changed(partition);
  arm();
}

}  // namespace kahuna::node
