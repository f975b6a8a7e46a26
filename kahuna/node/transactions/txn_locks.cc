#include "kahuna/node/transactions/txn_locks.h"

#include <algorithm>

#include "kahuna/access/users.h"
#include "kahuna/node/transactions/write_locks.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

using txn::LockKind;
using txn::LockVerdict;

// Most keys of a larger write are not contended.
constexpr size_t kMarkedKeysMax = 16;
constexpr Timestamp kYoungest{UINT64_MAX};

Response lock_response(Answer answer, const txn::LockOwner& owner) {
  return {.answer = answer, .body = make_body([&](auto& builder) {
                              return txn::CreateLocked(builder, owner.session, owner.client);
                            })};
}

TxnLocks::Outcome outcome_of(const txn::LockTable::Decision& decision, TxnLocks::End if_blocked) {
  if (decision.is_granted()) return {};
  return {decision.verdict == LockVerdict::kRestart ? TxnLocks::End::kRefused : if_blocked,
          key_of_lock(decision.position), decision.holder};
}

}  // namespace

Error TxnLocks::Outcome::error() const {
  if (end == End::kNotLeader)
    return {ErrorCode::kNotLeader, "the partition's leader changed meanwhile"};
  if (end == End::kFull)
    return {ErrorCode::kOverloaded,
            "transactions hold or wait for too many locks in this partition"};
  return {ErrorCode::kTimeout,
          "an older transaction holds the lock on the key " + access::shown(key)};
}

// The random part tells the ages of different loops apart.
Timestamp TxnLocks::new_age() {
  const Timestamp drawn(txn::timestamp_of(txn::millis_of(leaders_.now())).value() +
                        random_.below(uint64_t{1} << 15));
  return last_age_ = std::max(drawn, Timestamp(last_age_.value() + 1 + random_.below(64)));
}

const txn::LockTable* TxnLocks::table(PartitionId partition) const {
  const auto found = tables_.find(partition);
  return found == tables_.end() || found->second.empty() ? nullptr : &found->second;
}

bool TxnLocks::is_locked(PartitionId partition, txn::LockRequest write) {
  const txn::LockTable* its = table(partition);
  if (!write.terms.age) write.terms.age = kYoungest;
  return its != nullptr && its->check(write, now()).is_explicit;
}

void TxnLocks::acquire(PartitionId partition, txn::LockRequest request, Done done) {
  txn::LockTable& table = tables_[partition];
  txn::LockTerms& terms = request.terms;
  expire(table);
  resolve(table);
  if (terms.kind == LockKind::kClaim) table.release(terms.owner);
  table.renew(terms.owner, now());
  const bool is_optional = txn::is_automatic(terms.kind) || terms.kind == LockKind::kWrite;
  if (is_optional && table.other_locks() >= kMax) terms.lasts = {};
  if (terms.kind == LockKind::kWrite &&
      std::ranges::any_of(table.locks_of(txn::automatic_owner(terms.age)), [&](const auto& each) {
        return each.second == LockKind::kClaim || table.has_waiters(each.first.from);
      }))
    mark(request.ranges, terms.restarts);

  txn::LockTable::Decision decision = table.lock(request, now());
  if (decision.verdict != LockVerdict::kWait || terms.no_wait) {
    ended_.emplace_back(std::move(done), outcome_of(decision, End::kRefused));
  } else if (table.waiters() >= kMax) {
    const bool skips = txn::is_automatic(terms.kind) || (is_optional && !decision.is_explicit);
    ended_.emplace_back(std::move(done), outcome_of(decision, skips ? End::kSkipped : End::kFull));
  } else {
    if (terms.kind == LockKind::kWrite) SOMETIMES(write_waits_for_a_lock);
    if (terms.kind == LockKind::kExplicit) SOMETIMES(transaction_waits_for_a_lock);
    ++activity_.contention.waits;
    if (activity_.contended.is_due())
      activity_.contended.add(now(), key_of_lock(decision.position), /*writes=*/false);
    const std::string& piece = request.piece.empty() ? decision.position : request.piece;
    waiters_.emplace(next_, Waiter{partition, piece, now(), std::move(done)});
    table.wait(next_++, std::move(request), std::move(decision), now());
  }
  resolve(table);
  notify();
}

void TxnLocks::release(PartitionId partition, const txn::LockOwner& owner, bool is_unused) {
  if (!table(partition)) return;
  txn::LockTable& its = tables_.at(partition);
  if (is_unused)
    for (const auto& [range, kind] : its.locks_of(owner)) cool(its, range.from, 1);
  its.release(owner);
  resolve(its);
  notify();
}

void TxnLocks::serve(Request&& request, Callback<void(Response&&)> done) {
  const auto body = Body<txn::Lock>::read(request.command.body);
  if (!body || view_of((*body)->from()).empty())
    return done({.error = {ErrorCode::kInvalid, "the request's body is malformed"}});
  const txn::Lock& lock = **body;
  const txn::LockRange range{text_of(lock.from()), text_of(lock.to()), lock.exclusive()};
  const std::string piece = lock.piece() ? text_of(lock.piece()) : range.from;
  const PartitionId partition = leaders_.owner_of(piece);
  const OperationId& id = request.command.operation;
  const txn::LockOwner owner{id.client, lock.session() != 0 ? lock.session() : id.sequence};
  txn::LockTable& table = tables_[partition];
  if (request.kind() == partition::kTxnUnlock) {
    lock.firm() ? table.release(owner, range) : table.release(owner);
    resolve(table);
    notify();
    return done(lock_response(Answer::kDone, {0, owner.session}));
  }
  if (table.explicit_locks() >= kMax) return done({.error = Outcome{End::kFull}.error()});
  const Timestamp age = lock.age() != 0 ? Timestamp(lock.age()) : kYoungest;
  // A client chooses the age, so only a plausible one counts.
  if (txn::millis_of(age) <= txn::millis_of(leaders_.now()) + 1000)
    last_age_ = std::max(last_age_, age);
  const auto lasts_ms =
      static_cast<int64_t>(std::min<uint64_t>(lock.lasts_ms(), kLastsMax.millis()));
  const txn::LockTerms terms{.kind = lock.firm() ? LockKind::kFirm : LockKind::kExplicit,
                             .owner = owner,
                             .age = age,
                             .lasts = lasts_ms > 0 ? Duration::millis(lasts_ms) : kLasts,
                             .no_wait = lock.firm() || request.age == kNoWait};
  acquire(partition, {terms, {range}, piece, now() + request.timeout * 9 / 10},
          [owner, done = std::move(done)](const Outcome& outcome) mutable {
            if (outcome.end == End::kGranted)
              return done(lock_response(Answer::kDone, {0, owner.session}));
            done(outcome.end == End::kRefused ? lock_response(Answer::kNotSet, outcome.holder)
                                              : Response{.error = outcome.error()});
          });
}

void TxnLocks::leader_changed() {
  std::vector<uint64_t> gone;
  for (const auto& [number, waiter] : waiters_)
    if (!leaders_.leads(waiter.partition) || leaders_.owner_of(waiter.piece) != waiter.partition) {
      gone.push_back(number);
      tables_.at(waiter.partition).drop(number);
    }
  for (const uint64_t number : gone) end_wait(number, {End::kNotLeader});
  std::erase_if(tables_, [this](const auto& table) { return !leaders_.leads(table.first); });
  for (auto& table : tables_) {
    table.second.release_if(
        [&](const std::string& piece) { return leaders_.owner_of(piece) != table.first; });
    resolve(table.second);
  }
  notify();
}

// --- contended keys ---

void TxnLocks::on_conflict(std::string_view key, const std::vector<txn::LockRange>& written) {
  ++activity_.contention.conflicts;
  if (activity_.contended.is_due()) activity_.contended.add(now(), key, /*writes=*/true);
  const auto found = std::ranges::find_if(
      written, [&](const txn::LockRange& each) { return key_of_lock(each.from) == key; });
  if (found != written.end())
    mark(written.size() <= kMarkedKeysMax ? written : std::vector{*found}, /*is_queued=*/false);
}

void TxnLocks::mark(const std::vector<txn::LockRange>& written, bool is_queued) {
  if (written.size() > kMarkedKeysMax) return;
  for (const txn::LockRange& each : written) {
    contended_.raise(each.from, 3, now());
    if (is_queued) queued_.raise(each.from, 1, now());
  }
}

// Readers of a key that is seldom written must not wait for each other.
void TxnLocks::cool(txn::LockTable& table, const std::string& position, int by) {
  contended_.lower(position, by);
  if (is_contended(position)) return;
  for (const uint64_t number : table.reads_at(position)) {
    SOMETIMES(read_leaves_the_queue_of_a_cold_key);
    table.drop(number);
    end_wait(number, {End::kSkipped});
  }
}

// --- waiters ---

void TxnLocks::expire(txn::LockTable& table) {
  for (const std::string& position : table.expire(now())) {
    SOMETIMES(automatic_lock_expires);
    cool(table, position, kScoreMax / 2);
  }
}

void TxnLocks::end_wait(uint64_t number, Outcome outcome) {
  Waiter waiter = std::move(waiters_.extract(number).mapped());
  activity_.contention.wait_nanos += static_cast<uint64_t>((now() - waiter.since).nanos());
  if (outcome.end == End::kTimedOut) ++activity_.contention.timeouts;
  ended_.emplace_back(std::move(waiter.done), std::move(outcome));
}

void TxnLocks::resolve(txn::LockTable& table) {
  for (const auto& [number, decision] : table.resolve(now()))
    end_wait(number, outcome_of(decision, End::kTimedOut));
  // The timer also removes empty tables.
  const Time next = table.empty() ? now() + txn::kShortLock : table.next_expiry();
  if (next < timer_.deadline() && !MUTANT(transaction_locks_outlast_their_time))
    timer_.start_at(next, [this] { on_timer(); });
}

void TxnLocks::notify() {
  if (std::exchange(is_notifying_, true)) return;
  while (!ended_.empty()) {
    auto [done, outcome] = std::move(ended_.front());
    ended_.pop_front();
    done(outcome);
  }
  is_notifying_ = false;
}

void TxnLocks::on_timer() {
  std::erase_if(tables_, [](const auto& table) { return table.second.empty(); });
  for (auto& [partition, table] : tables_) {
    expire(table);
    resolve(table);
  }
  notify();
}

}  // namespace kahuna::node
