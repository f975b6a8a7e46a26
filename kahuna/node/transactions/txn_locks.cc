#include "kahuna/node/transactions/txn_locks.h"

#include <algorithm>

#include "kahuna/access/users.h"
#include "kahuna/node/transactions/write_locks.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/txn/timeline.h"
#include "runtime/check.h"
#include "runtime/deadline.h"
#include "runtime/hash.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

// Most keys of a larger write are not contended.
constexpr size_t kMarkedKeysMax = 16;
constexpr Timestamp kYoungest{UINT64_MAX};

Response lock_response(Answer answer, const LockOwner& owner) {
  return {.answer = answer, .body = make_body([&](auto& builder) {
                              return txn::CreateLocked(builder, owner.session, owner.client);
                            })};
}

TxnLocks::Outcome outcome_of(const LockTable::Decision& decision, TxnLocks::End if_blocked) {
  if (decision.is_granted()) return {};
  return {decision.verdict == LockVerdict::kRestart ? TxnLocks::End::kRefused : if_blocked,
          key_of_lock(decision.position), decision.holder, decision.kind};
}

}  // namespace

Error TxnLocks::Outcome::error() const {
  if (end == End::kNotLeader)
    return {ErrorCode::kNotLeader, "the partition's leader changed meanwhile"};
  if (end == End::kFull)
    return {ErrorCode::kOverloaded, Reason::kQueueFull,
            "transactions hold or wait for too many locks in this partition"};
  const std::string cause = kind == LockKind::kReservation ? "a large transaction has its key "
                            : kind == LockKind::kBarrier
                                ? "a transaction takes a snapshot of the key "
                                : "an older transaction holds the lock on the key ";
  return {ErrorCode::kTimeout, Reason::kQueueTimeout, cause + access::shown(key)};
}

// The random part tells the ages of different loops apart.
Timestamp TxnLocks::new_age() {
  const Timestamp drawn(txn::timestamp_of(txn::millis_of(leaders_.now())).value() +
                        random_.below(uint64_t{1} << 15));
  return last_age_ = std::max(drawn, Timestamp(last_age_.value() + 1 + random_.below(64)));
}

const LockTable* TxnLocks::table(PartitionId partition) const {
  const auto found = tables_.find(partition);
  return found == tables_.end() || found->second.empty() ? nullptr : &found->second;
}

void TxnLocks::add_waits(std::vector<TransactionWait>& waits) const {
  for (const auto& [partition, table] : tables_) table.add_waits(waits, now());
}

bool TxnLocks::is_locked(PartitionId partition, LockRequest write) {
  const LockTable* its = table(partition);
  if (!write.terms.age) write.terms.age = kYoungest;
  return its != nullptr && its->check(write, now()).is_explicit;
}

void TxnLocks::acquire(PartitionId partition, LockRequest request, Done done) {
  LockTable& table = tables_[partition];
  LockTerms& terms = request.terms;
  table.expire(now());
  resolve(table);
  // A later request must be younger. A client chooses the age, so only a plausible one counts.
  if (txn::millis_of(terms.age) <= txn::millis_of(leaders_.now()) + 1000)
    last_age_ = std::max(last_age_, terms.age);
  if (request.replaces) table.release(terms.owner);
  table.renew(terms.owner, now());
  const bool is_optional = !is_explicit(terms.kind);
  if (is_optional && table.other_locks() >= kMax) terms.lasts = {};
  if (terms.kind == LockKind::kWrite && table.is_contended(automatic_owner(terms.age)))
    mark(request.ranges);

  LockTable::Decision decision = table.lock(request, now());
  if (decision.verdict != LockVerdict::kWait || terms.no_wait) {
    ended_.emplace_back(std::move(done), outcome_of(decision, End::kRefused));
  } else if (table.waiters() >= kMax) {
    const bool skips = terms.kind == LockKind::kAutomatic || (is_optional && !decision.is_explicit);
    ended_.emplace_back(std::move(done), outcome_of(decision, skips ? End::kSkipped : End::kFull));
  } else {
    note_wait(terms, decision);
    const std::string& piece = request.piece.empty() ? decision.position : request.piece;
    waiters_.emplace(next_, Waiter{partition, piece, now(), std::move(done)});
    table.wait(next_++, std::move(request), std::move(decision), now());
  }
  resolve(table);
  notify();
}

void TxnLocks::note_wait(const LockTerms& terms, const LockTable::Decision& blocked) {
  if (blocked.kind == LockKind::kReservation) SOMETIMES(write_waits_for_a_reservation);
  if (blocked.kind == LockKind::kBarrier) SOMETIMES(write_waits_for_a_reader);
  if (terms.kind == LockKind::kWrite) SOMETIMES(write_waits_for_a_lock);
  if (terms.kind == LockKind::kExplicit) SOMETIMES(transaction_waits_for_a_lock);
  ++activity_.contention.waits;
  if (activity_.contended.is_due())
    activity_.contended.add(now(), key_of_lock(blocked.position), /*writes=*/false);
}

void TxnLocks::update(PartitionId partition, const auto& change) {
  if (!table(partition)) return;
  LockTable& its = tables_.at(partition);
  change(its);
  resolve(its);
  notify();
}

OpenTransactions::Source TxnLocks::open_transactions() {
  // The node that holds a session knows it by the same number.
  static constexpr auto id_of = [](const LockTable::Holder& holder) {
    const auto [client, session] = holder.owner;
    return holder.kind == LockKind::kFirm ? session
                                          : hash64(std::as_bytes(std::span(&session, 1)), client);
  };
  const auto list = [this](std::vector<OpenTransaction>& all) {
    for (const auto& [partition, table] : tables_)
      for (const LockTable::Holder& holder : table.holders())
        all.push_back({id_of(holder),
                       holder.kind == LockKind::kFirm        ? "session-locks"
                       : holder.kind == LockKind::kAutomatic ? "automatic-locks"
                                                             : "locks",
                       now() - holder.since, holder.locks, holder.waiters,
                       partition::first_key_at(holder.position)});
  };
  const auto end = [this](uint64_t id) {
    std::vector<std::pair<PartitionId, LockOwner>> found;
    for (const auto& [partition, table] : tables_)
      for (const LockTable::Holder& holder : table.holders())
        if (id_of(holder) == id) found.emplace_back(partition, holder.owner);
    for (const auto& [partition, owner] : found) release(partition, owner);
  };
  return {list, end};
}

void TxnLocks::release(PartitionId partition, const LockOwner& owner, bool is_unused) {
  update(partition,
         [&](LockTable& its) { is_unused ? its.release_unused(owner) : its.release(owner); });
}

void TxnLocks::release(PartitionId partition, const LockOwner& owner, const LockRange& range) {
  update(partition, [&](LockTable& its) { its.release(owner, range); });
}

void TxnLocks::renew(PartitionId partition, Timestamp age, const std::vector<LockRange>& ranges) {
  update(partition, [&](LockTable& its) {
    if (ranges.empty()) return its.renew_wide(automatic_owner(age), now());
    for (const LockRange& range : ranges) its.renew(age, range, now());
    for (const LockRange& range : its.locks_of(automatic_owner(age))) {
      reads_.pause(range.from, now() + kShortLock);
      turns_.pause(range.from, now() + kShortLock);
      for (const bool turns : {false, true}) dismiss(its, range.from, turns);
    }
  });
}

void TxnLocks::hold_wide(PartitionId partition, const LockOwner& owner, WideLock lock) {
  LockTable& its = tables_[partition];
  its.hold_wide(owner, std::move(lock));
  resolve(its);
  notify();
}

void TxnLocks::end_wide(PartitionId partition, const LockOwner& owner, Duration after) {
  update(partition, [&](LockTable& its) { its.end_wide(owner, now() + after, now()); });
}

void TxnLocks::serve(Request&& request, Callback<void(Response&&)> done) {
  const auto body = Body<txn::Lock>::read(request.command.body);
  if (!body || view_of((*body)->from()).empty())
    return done({.error = {ErrorCode::kInvalid, "the request's body is malformed"}});
  const txn::Lock& lock = **body;
  const LockRange range{text_of(lock.from()), text_of(lock.to()), lock.exclusive()};
  const std::string piece = lock.piece() ? text_of(lock.piece()) : range.from;
  const PartitionId partition = leaders_.owner_of(piece);
  const OperationId& id = request.command.operation;
  const LockOwner owner{id.client, lock.session() != 0 ? lock.session() : id.sequence};
  if (request.kind() == partition::kTxnUnlock) {
    lock.firm() ? release(partition, owner, range) : release(partition, owner);
    return done(lock_response(Answer::kDone, {0, owner.session}));
  }
  const LockTable* its = table(partition);
  if (lock.checks())
    return done(lock_response(
        its && its->is_held_by(owner, range.from) ? Answer::kDone : Answer::kNotSet, {}));
  if (its && its->explicit_locks() >= kMax) return done({.error = Outcome{End::kFull}.error()});
  const Timestamp age = lock.age() != 0 ? Timestamp(lock.age()) : new_age();
  const auto lasts_ms =
      static_cast<int64_t>(std::min<uint64_t>(lock.lasts_ms(), kLastsMax.millis()));
  const LockTerms terms{.kind = lock.firm() ? LockKind::kFirm : LockKind::kExplicit,
                        .owner = owner,
                        .age = age,
                        .lasts = lasts_ms > 0 ? Duration::millis(lasts_ms) : kLasts,
                        .no_wait = lock.firm() || request.age == kNoWait,
                        .yields = lock.yields()};
  acquire(partition, {terms, {range}, piece, request.deadline.end_of_wait()},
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

void TxnLocks::on_conflict(std::string_view key, const std::vector<LockRange>& written) {
  ++activity_.contention.conflicts;
  if (activity_.contended.is_due()) activity_.contended.add(now(), key, /*writes=*/true);
  const auto found = std::ranges::find_if(
      written, [&](const LockRange& each) { return key_of_lock(each.from) == key; });
  if (found != written.end())
    mark(written.size() <= kMarkedKeysMax ? written : std::vector{*found});
}

void TxnLocks::mark(const std::vector<LockRange>& written) {
  if (written.size() > kMarkedKeysMax) return;
  for (const LockRange& each : written) reads_.on_conflict(each.from, now());
}

void TxnLocks::note_holds(LockTable& table) {
  for (const LockTable::Hold& hold : table.take_holds()) {
    const bool is_turn = hold.is_turn;
    Speculation& its = is_turn ? turns_ : reads_;
    if (hold.is_used) {
      its.on_used(hold.position, now() - hold.since);
      continue;
    }
    SOMETIMES(automatic_lock_is_unused);
    const bool is_waste = !is_turn || its.was_read(hold.position, hold.granted);
    its.on_unused(hold.position, hold.since, now(), is_waste && hold.has_waiters, hold.client);
    if (!its.allows(hold.position, now())) dismiss(table, hold.position, is_turn);  // SPC2
  }
}

void TxnLocks::dismiss(LockTable& table, const std::string& position, bool turns) {
  for (const uint64_t number : table.speculative_waiters(position, turns)) {
    SOMETIMES(read_leaves_the_queue_of_a_cold_key);
    table.drop(number);
    end_wait(number, {End::kSkipped});
  }
}

// --- turns ---

std::optional<Loss> TxnLocks::take_turn(std::string_view position, uint64_t reader) {
  if (!turns_.allows(position, now())) return std::nullopt;
  std::optional<Loss> turn = losses_.take(position, reader, now());
  constexpr size_t kNamedReadersMax = 4096;
  if (named_readers_.size() == kNamedReadersMax) named_readers_.clear();
  if (turn && reader != 0) named_readers_.insert(reader);
  if (turn && !turn->age) turn->age = new_age();
  return turn;
}

LockTerms TxnLocks::turn_terms(std::string_view position, Timestamp age, uint64_t client) const {
  return {.kind = LockKind::kAutomatic,
          .owner = automatic_owner(age),
          .age = age,
          .lasts = turns_.usual_length(position),
          .is_speculative = true,
          .is_turn = true,
          .client = client};
}

void TxnLocks::on_conditional_write(const LockRequest& write) {
  for (const LockRange& range : write.ranges)
    turns_.on_late_write(range.from, now(), write.terms.client);
}

void TxnLocks::on_lost(PartitionId partition, const LockRequest& write) {
  Loss loss{.client = write.terms.client,
            .age = write.terms.age,
            .is_offered = !named_readers_.contains(write.terms.client)};
  std::set<std::string> here;
  for (const LockRange& range : write.ranges) {
    if (!range.exclusive || !range.to.empty()) continue;
    loss.restart.claims[{range.from, {}}].exclusive = true;
    if (leaders_.owner_of(write.piece.empty() ? range.from : write.piece) == partition)
      here.insert(range.from);
  }
  // Its client will not use the turn that it holds. At a single key that may be the turn of another loop.
  if (loss.restart.claims.size() > 1)
    update(partition, [&](LockTable& its) {
      const LockRequest own{{.client = loss.client, .validates = true}, write.ranges};
      if (const Timestamp turn = its.rank_of(own)) its.release(automatic_owner(turn));
    });
  // An earlier loss may name other keys, and its turn would hold them in vain.
  if (loss.restart.claims.size() > 1 && !loss.is_offered)
    for (const std::string& position : here)
      if (const Timestamp age = losses_.forget(position, loss.client, now()))
        loss.age = std::min(loss.age, age);
  // The turn of a large write takes only the key that its client reads.
  if (loss.restart.claims.size() > Losses::kJoinedKeysMax) loss.restart.claims.clear();
  for (const std::string& position : here) turns_.on_conflict(position, now());
  losses_.add({here.begin(), here.end()}, std::move(loss), now());
}

void TxnLocks::on_won(PartitionId partition, const LockRequest& write) {
  if (write.terms.rank) update(partition, [&](LockTable& its) { its.end_turn(write); });
  on_conditional_write(write);  // a turn must last until its write is applied
  if (!named_readers_.contains(write.terms.client) ||
      (write.ranges.size() < 2 && !write.terms.is_prepare))
    return;
  for (const LockRange& range : write.ranges) losses_.forget(range.from, write.terms.client, now());
}

void TxnLocks::on_swap(const LockRequest& write, Revision revision, bool has_won) {
  const std::string& position = write.ranges.front().from;
  turns_.on_swap(position, revision, has_won, now());
  if (!has_won || !write.terms.rank || !turns_.has_race(position, now())) return;
  SOMETIMES(winner_passes_its_turn_on);
  const uint64_t client = write.terms.client;
  losses_.add({position}, {.client = client, .is_offered = !named_readers_.contains(client)},
              now());
}

// --- waiters ---

void TxnLocks::end_wait(uint64_t number, Outcome outcome) {
  auto found = waiters_.extract(number);
  CHECK(!found.empty());  // TQ1
  Waiter& waiter = found.mapped();
  activity_.contention.wait_nanos += static_cast<uint64_t>((now() - waiter.since).nanos());
  if (outcome.end == End::kTimedOut) ++activity_.contention.timeouts;
  ended_.emplace_back(std::move(waiter.done), std::move(outcome));
}

void TxnLocks::resolve(LockTable& table) {
  note_holds(table);
  for (const auto& [number, decision] : table.resolve(now()))
    end_wait(number, outcome_of(decision, End::kTimedOut));
  note_holds(table);  // of the granted writes; these end no wait
  // The timer also removes empty tables.
  const Time next = table.empty() ? now() + kShortLock : table.next_expiry();
  if (next < timer_.deadline()) timer_.start_at(next, [this] { on_timer(); });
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
  size_t waiting = 0;
  for (auto& [partition, table] : tables_) {
    table.expire(now());
    resolve(table);
    waiting += table.waiters();
  }
  CHECK_EQ(waiting, waiters_.size());  // TQ3
  notify();
}

}  // namespace kahuna::node
