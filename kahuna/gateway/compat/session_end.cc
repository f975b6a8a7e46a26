// The locks of a session, and its end.
#include <algorithm>

#include "kahuna/gateway/compat/orphans.h"
#include "kahuna/gateway/compat/session.h"
#include "kahuna/gateway/compat/session_id.h"
#include "kahuna/node/transactions/write_locks.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/txn/limits.h"
#include "runtime/pacer.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::gateway::compat {
namespace {

constexpr uint8_t kLock = 49, kUnlockAtEnd = 50;  // kahuna/partition/state/kinds.cc

}  // namespace

// --- locks ---

bool Session::may_write(Suspend s, const Name& name) {
  const auto& [is_ephemeral, key] = name;
  if (options_.is_optimistic) return true;
  std::string position = partition::position_of(key);
  if (is_ephemeral) position = node::lock_position(std::move(position), /*ephemeral=*/true);
  if (locked_.contains(position)) return true;
  const int64_t left_ms = (locks_until_ - cluster_.host.clock->now()).millis();
  return lock_positions(s, key, std::move(position), {}, /*exclusive=*/true, left_ms).type ==
         Type::kLocked;
}

std::optional<Session::Area> Session::area_of(const LockKeys& lock) {
  const std::string bucket = bucket_of(lock.bounds.prefix);
  if (bucket.empty()) return std::nullopt;
  Area area{.key = lock.bounds.prefix, .from = partition::position_of(lock.bounds.prefix)};
  if (lock.what != LockKeys::What::kKey) {
    area.key = bucket + "/";
    const Span span = lock.what == LockKeys::What::kRange ? span_of(lock.bounds) : Span();
    area.from = partition::position_in(bucket, span.from.empty() ? area.key : span.from);
    area.to = partition::position_in(bucket, span.to.empty() ? bucket + "0" : span.to);
  }
  if (lock.ephemeral) {
    area.from = node::lock_position(std::move(area.from), /*ephemeral=*/true);
    if (!area.to.empty()) area.to = node::lock_position(std::move(area.to), /*ephemeral=*/true);
  }
  return area;
}

Held Session::lock(Suspend s, const LockKeys& lock) {
  const auto area = area_of(lock);
  if (!area || lock.expires_ms <= 0) return {.type = Type::kInvalidInput};
  const bool is_empty = !area->to.empty() && area->from >= area->to;
  if (options_.is_optimistic || options_.at || is_empty) return {};
  // As in Kahuna for .NET, only the locks of keys yield.
  if (options_.yields && !area->to.empty()) return {.type = Type::kErrored};
  return lock_positions(s, area->key, area->from, area->to, !lock.shared, lock.expires_ms);
}

Type Session::unlock(Suspend s, const LockKeys& lock) {
  const auto area = area_of(lock);
  if (!area) return Type::kInvalidInput;
  if (locked_.erase(area->from + area->to) == 0) return Type::kUnlocked;
  txn::Request request{.kind = kUnlockAtEnd, .writes = true, .key = area->key};
  request.body = make_body([&](auto& builder) {
    const auto first = bytes_in(builder, area->from), last = bytes_in(builder, area->to);
    return txn::CreateLock(builder, number_, 0, first, last, /*exclusive=*/false, /*firm=*/true);
  });
  const auto reply = await<Result<txn::Reply>>(
      s, [&](auto done) { durable_client_.ask(std::move(request), std::move(done)); });
  return reply ? Type::kUnlocked : type_of(reply.error(), /*writes=*/false);
}

Held Session::lock_positions(Suspend s, const std::string& key, std::string from, std::string to,
                             bool exclusive, int64_t lasts_ms) {
  lasts_ms = std::min(lasts_ms, (locks_until_ - cluster_.host.clock->now()).millis());
  // Its time for locks is over; its reads and writes are still validated.
  if (lasts_ms <= 0) return {};
  // Likewise for the further keys of a large session, which would fill the leader's lock table.
  if (to.empty() && locked_.size() >= 2 * txn::kEntryKeysMax) return {};
  txn::Request request{.kind = kLock, .writes = true, .key = key};
  request.body = make_body([&](auto& builder) {
    const auto first = bytes_in(builder, from), last = bytes_in(builder, to);
    return txn::CreateLock(builder, number_, 0, first, last, exclusive, /*firm=*/true,
                           static_cast<uint64_t>(lasts_ms), /*piece=*/0, options_.yields);
  });
  const auto reply = await<Result<txn::Reply>>(
      s, [&](auto done) { durable_client_.ask(std::move(request), std::move(done)); });
  if (!reply) return {.type = type_of(reply.error(), /*writes=*/false)};
  if (!reply->done) {
    const auto holder = Body<txn::Locked>::read(reply->body);
    return {.type = Type::kAlreadyLocked,
            .holder = holder ? session_of((*holder)->session(), (*holder)->client()) : Moment()};
  }
  locked_.try_emplace(std::move(from) + to, key).first->second.is_exclusive |= exclusive;
  durable_->took_lock(number_);
  if (!options_.yields) durable_client_.on_firm_lock();
  return {};
}

bool Session::holds_its_locks(Suspend s) {
  if (!options_.yields) return true;
  // It outlives a fiber that is cancelled.
  struct Checks {
    WaitGroup pending;
    bool hold = true;
  };
  constexpr size_t kChecksAtOnce = 64;
  const auto checks = std::make_shared<Checks>();
  size_t sent = 0;
  for (const auto& [position, lock] : locked_) {
    txn::Request request{.kind = kLock, .writes = true, .key = lock.key};
    request.body = make_body([&](auto& builder) {
      return txn::CreateLock(builder, number_, 0, bytes_in(builder, position), 0, lock.is_exclusive,
                             /*firm=*/true, 0, 0, /*yields=*/true, /*checks=*/true);
    });
    checks->pending.add();
    durable_client_.ask(std::move(request), [checks](const Result<txn::Reply>& reply) {
      checks->hold &= reply && reply->done;
      checks->pending.done();
    });
    if (++sent % kChecksAtOnce == 0) checks->pending.wait(s);
  }
  checks->pending.wait(s);
  if (!checks->hold) SOMETIMES(session_has_yielded);
  return checks->hold;
}

void Session::free_locks(Suspend s) {
  send_unlocks()->wait(s);
}

std::shared_ptr<WaitGroup> Session::send_unlocks() {
  // A request frees all locks in the partitions of its bucket.
  std::string last;
  std::vector<std::pair<std::string, std::string>> one_of_each;
  for (const auto& [position, lock] : std::exchange(locked_, {})) {
    const std::string bucket(partition::space_start(position));
    if (bucket != last) one_of_each.emplace_back(position, lock.key);
    last = bucket;
  }
  auto pending = std::make_shared<WaitGroup>();
  pending->add(one_of_each.size());
  for (const auto& [position, key] : one_of_each) {
    txn::Request request{.kind = kUnlockAtEnd, .writes = true, .key = key};
    request.body = make_body([&](auto& builder) {
      const auto first = bytes_in(builder, partition::space_start(position));
      const auto behind = bytes_in(builder, partition::next_space_start(position));
      return txn::CreateLock(builder, number_, 0, first, behind);
    });
    durable_client_.ask(std::move(request),
                        [pending](const Result<txn::Reply>&) { pending->done(); });
  }
  return pending;
}

// --- the end ---

Result<> Session::authorize() {
  using access::Right;
  for (const auto& [name, write] : writes_)
    RETURN_IF_ERROR(caller_->may(Right::kWrite, name.second));
  for (const auto& [position, lock] : locked_)
    RETURN_IF_ERROR(caller_->may(lock.is_exclusive ? Right::kWrite : Right::kRead, lock.key));
  return caller_->may_somewhere(Right::kRead);
}

void Session::end_if_denied() {
  if (end || turn.locked()) return;
  const Result<> allowed = authorize();
  if (allowed || may_retry(allowed.error().code) != Retry::kNever) return;
  end = End{.type = Type::kAborted, .anchor = anchor_};
  send_unlocks();
  forget();
}

void Session::forget() {
  monitor_.reset();
  caller_.reset();
  renewal_.cancel();
  if (durable_) durable_->give_up();
  durable_.reset();
  ephemeral_.clear();
  writes_.clear();
  first_reads_.clear();
  first_scans_.clear();
  answered.clear();
  charge_->set(0);
  durable_client_.charge->set(0);
}

void Session::expire() {
  if (end || turn.locked() || cluster_.host.clock->now() < until) return;
  end = End{.type = Type::kAborted, .anchor = anchor_};
  locked_.clear();  // they have expired
  forget();
}

void Session::give_up(Suspend s, Type type) {
  free_locks(s);
  if (!end) end = End{.type = type, .anchor = anchor_};
  forget();
}

void Session::put(txn::Attempt& attempt, const std::string& key, const Write& write) {
  const auto ttl = write.ttl_ms > 0 ? std::optional(Duration::millis(write.ttl_ms)) : std::nullopt;
  switch (write.what) {
    case Write::What::kPut: return attempt.put(key, *write.shown.value, ttl);
    case Write::What::kExtend: return attempt.extend(key, ttl);
    case Write::What::kDelete: return attempt.remove(key);
  }
}

End Session::commit(Suspend s, const std::string& anchor) {
  const End outcome =
      holds_its_locks(s) ? try_commit(s, anchor) : End{.type = Type::kAborted, .anchor = anchor_};
  const bool has_lost = outcome.type == Type::kAborted;
  if (has_lost || queued_after_) remember_claims(has_lost);
  end = outcome;
  free_locks(s);
  forget();
  return outcome;
}

// Keeps one copy, since the anchor's leader may need room in the same budget.
void Session::pass_durable_writes(Suspend s) {
  Pacer pacer(s);
  for (auto at = writes_.begin(); at != writes_.end() && !at->first.first; at = writes_.erase(at)) {
    pacer.spend(Duration::nanos(1000 + static_cast<int64_t>(at->second.bytes / 4)));
    put(*durable_, at->first.second, at->second);
  }
  size_t freed = durable_bytes_;
  for (auto at = answered.begin(); at != answered.end(); at = answered.erase(at)) {
    pacer.spend(Duration::nanos(200));
    freed += at->second.entries.size() * 2 * sizeof(Entry);
  }
  charge_->set(charge_->bytes() - std::min(freed, charge_->bytes()));
  durable_client_.charge->set(0);
}

End Session::try_commit(Suspend s, const std::string& anchor) {
  if (!anchor.empty()) anchor_ = anchor;
  const auto outcome = [this](Type type, Timestamp version = {}) {
    return End{.type = type, .anchor = anchor_, .committed = moment_of(version)};
  };
  if (caller_) {
    caller_->prepare(s);
    if (!authorize()) return outcome(Type::kAborted);
  }
  const bool writes_ephemeral = std::any_of(writes_.begin(), writes_.end(),
                                            [](const auto& write) { return write.first.first; });
  if (is_too_large_ || (writes_ephemeral && options_.only_durable)) return outcome(Type::kAborted);
  pass_durable_writes(s);
  // Ephemeral keys of one bucket alone: they are validated, and all of it happens at once.
  const bool is_ephemeral = first_read_.empty() && anchor.empty() && ephemeral_.size() == 1;
  txn::Attempt& attempt = is_ephemeral ? ephemeral_.begin()->second : *durable_;
  if (is_ephemeral) {
    attempt.took_lock(number_);
    for (const auto& [name, write] : writes_) put(attempt, name.second, write);
  }
  // Another node may ask the anchor about it (orphans.h), also if it writes nothing.
  txn::CommitAs how{.records_outcome = !anchor.empty()};
  if (!is_ephemeral) how.anchor = include_ephemeral_keys();
  auto committed = attempt.commit(s, how);
  // The relay would resolve an unknown outcome too (orphans.h), but it lacks the ephemeral writes, and
  // an anchor that the client does not know.
  if (!committed && committed.error().code == ErrorCode::kUnknown && !is_ephemeral &&
      writes_ephemeral && !how.anchor.empty()) {
    txn::Attempt fence(durable_client_, {.one_partition = true});
    auto resolved = fence.commit(
        s, {.anchor = how.anchor, .note = std::string(kGivenUp), .records_outcome = true});
    if (resolved) committed = std::move(resolved);
  }
  if (!committed) {
    // The router says kTooOld only of a commit that has never run, such as after a merge.
    const ErrorCode code = committed.error().code;
    if (attempt.is_overtaken() || code == ErrorCode::kTimeout || code == ErrorCode::kTooOld)
      return outcome(Type::kAborted);
    return outcome(type_of(committed.error(), /*writes=*/true) == Type::kErrored ? Type::kErrored
                                                                                 : Type::kAborted);
  }
  if (attempt.restart().failures > 0) remember_reads(attempt.restart());
  if (!*committed || (*committed)->note == kGivenUp) return outcome(Type::kAborted);
  return outcome(Type::kCommitted, (*committed)->version);
}

std::string Session::include_ephemeral_keys() {
  // Only the ephemeral writes are left.
  for (const auto& [name, write] : writes_) put(attempt_for(name), name.second, write);
  for (const auto& [bucket, attempt] : ephemeral_) durable_->include(attempt);
  return anchor_.empty() && !writes_.empty() ? writes_.begin()->first.second : anchor_;
}

}  // namespace kahuna::gateway::compat
