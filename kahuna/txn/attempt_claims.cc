// The steps of an Attempt that take locks (docs/internals/transactions.md).
#include "kahuna/txn/attempt_state.h"
#include "kahuna/txn/ephemeral_locks.h"

namespace kahuna::txn {

// --- explicit locks ---

void Attempt::State::lock(const std::string& key, Range range, LockMode how,
                          Callback<void(Result<>)> done) {
  if (options.read_only) return done(read_only_error("lock"));
  // The oldest transaction wins, so a lock needs an age.
  if (!age_)
    return sender.ask({.kind = kTimestamp, .timeout = options.timeout},
                      [self = shared_from_this(), key, range = std::move(range), how,
                       done = std::move(done)](Result<Reply> now) mutable {
                        if (!now) return done(fail(std::move(now.error())));
                        if (!now->version) return done(strange());
                        self->assign_age(now->version);
                        self->lock(key, std::move(range), how, std::move(done));
                      });
  sender.ask(locks.request(age_, key, range, how),
             [self = shared_from_this(), key, done = std::move(done)](Result<Reply> reply) mutable {
               // Whatever became of the lock, the transaction has changed nothing.
               if (!reply && did_it_happen(reply.error().code) == Happened::kUnknown)
                 reply.error().code = ErrorCode::kUnavailable;
               if (!reply) return done(fail(std::move(reply.error())));
               if (!reply->done) return done(self->conflict_at(self->next_.conflict));  // no wait
               self->locks.on_granted(key);
               self->on_locked();
               done({});
             });
}

void Attempt::State::on_locked() {
  snapshot.on_lock();
  earlier_.certain.clear();
}

// --- reads that queue ---

void Attempt::State::send_read(Request request, Callback<void(Result<Reply>)> done) {
  // A read with an age aborts younger transactions, which may be waiting for the locks of this one.
  const bool holds_others =
      claims.held() > 0 && !claims.holds({partition::position_of(request.key), {}});
  if ((!takes_automatic_locks() && !options.read_only) || earlier_.is_reserved || holds_others)
    request.age = age_;
  if (!options.queues) return sender.ask(std::move(request), std::move(done));
  std::optional<std::set<Range>> earlier = add_queue(request);
  ++reads_open_;
  auto on_reply = [self = shared_from_this(), key = request.key, earlier = std::move(earlier),
                   number = ++reads_sent_, done = std::move(done)](Result<Reply> reply) mutable {
    --self->reads_open_;
    if (!reply || !earlier || reply->queued == Queued::kNo) return done(std::move(reply));
    const auto was_validated = [&](const auto& read) {
      return read.second.at == kLatest || earlier->contains(read.first);
    };
    const bool may_move = number == self->reads_sent_ && !self->snapshot.has_followed_a_lock() &&
                          std::ranges::all_of(self->reads.all(), was_validated);
    Result<> queued = self->on_queued(key, *reply, may_move);
    queued ? done(std::move(reply)) : done(fail(std::move(queued.error())));
  };
  sender.ask(std::move(request), std::move(on_reply));
}

std::optional<std::set<Range>> Attempt::State::add_queue(Request& request) const {
  if (!takes_automatic_locks() || request.limit > 0 || reads_open_ > 0 || earlier_.is_reserved ||
      reads.all().size() > kQueuedReadsMax || !earlier_.certain.empty() ||
      snapshot.has_later_reads())
    return std::nullopt;
  if (const Range range{partition::position_of(request.key), {}};
      reads.all().contains(range) || claims.holds(range))
    return std::nullopt;
  std::set<Range> earlier;
  for (const auto& [each, read] : reads.all())
    if (read.at != kLatest) earlier.insert(each);
  // A read that has waited for the timestamp is sent before the first one is recorded.
  if (reads.all().empty() && reads_sent_ > 0 && !is_single_partition())
    earlier.insert({partition::position_of(reads.first_key()), {}});
  request.value = make_body([&](auto& builder) {
    ReadList list;
    for (const Range& each : earlier) {
      const auto from = bytes_in(builder, each.first), to = bytes_in(builder, each.second);
      list.push_back(CreateRead(builder, from, to));
    }
    return CreateQueue(builder, age_.value(), builder.CreateVector(list),
                       static_cast<uint32_t>(claims.held()), claims.has_claimed());
  });
  return earlier;
}

Result<> Attempt::State::on_queued(const std::string& key, const Reply& reply, bool may_move) {
  if (!age_) age_ = reply.age;
  claims.on_queued(partition::position_of(key));
  if (reply.queued != Queued::kLocked) return conflict_at(reply.value);
  if (!snapshot.at() || is_single_partition() || reply.at == snapshot.at()) return {};
  if (!may_move || reply.at < snapshot.at()) return conflict_at(key);
  snapshot.set(reply.at);
  reads.move_to(reply.at);
  return {};
}

// --- claims ---

void Attempt::State::claim(Callback<void(Result<ContendedKeys>)> done) {
  if (claims.all().empty()) return done(ContendedKeys());
  auto on_reply = [self = shared_from_this(), done = std::move(done)](Result<Reply> reply) mutable {
    self->claims.on_reply(reply && reply->done);
    if (!reply) return done(fail(std::move(reply.error())));
    if (!self->age_) self->age_ = reply->age;
    if (!reply->done) return done(self->conflict_at(std::move(reply->value)));
    if (!self->is_single_partition()) self->snapshot.set(reply->version);
    ContendedKeys keys;
    if (const auto met = Body<Claims>::read(reply->body))
      for (const Claim* each : all((*met)->claims()))
        if (!each->to()) keys.push_back(partition::key_of(view_of(each->from())));
    done(std::move(keys));
  };
  sender.ask(claims.request(age_, earlier_.has_no_writes), std::move(on_reply));
}

void Attempt::State::renew() const {
  ClaimSet held = locks.ranges();
  if (claims.has_claimed() && !earlier_.has_no_writes)
    held.insert(claims.all().begin(), claims.all().end());
  claims.renew(age_, held);
  if (earlier_.is_reserved) claims.renew_reservation(age_);
}

void Attempt::State::release_claims() {
  if (options.restarts && (earlier_.is_reserved || next_.is_reserved)) {
    earlier_.is_reserved = next_.is_reserved = false;
    claims.end_reservation(age_);
  }
  claims.release(age_);
}

void Attempt::State::release() {
  release_claims();
  locks.release(age_);
}

void Attempt::State::add_ephemeral_claims(ClaimSet& all) const {
  for (const auto& [its, as_of] : included)
    for (const auto& [range, claim] : its->claims.next(its->writes, &its->reads)) {
      if (all.size() + kQueuedReadsMax + 1 >= kClaimsMax) return;
      all[{ephemeral_lock_position(range.first), ephemeral_lock_position(range.second)}]
          .exclusive |= claim.exclusive;
    }
}

const Restart& Attempt::State::next_restart() {
  const bool reads_latest = options.restarts && options.read_only && is_single_partition();
  if (!takes_automatic_locks() && !reads_latest) return next_;
  // Neither barriers nor reservations keep ephemeral keys.
  if (next_.failures > 0 || next_.is_reserved) {
    add_ephemeral_claims(next_.claims);
    return next_;
  }
  next_.claims = claims.next(writes, validates_reads() || has_conflict_ ? &reads : nullptr);
  add_ephemeral_claims(next_.claims);
  // A node's own attempts are short, so only those of a program may hold a key without need.
  next_.has_no_writes = options.queues && writes.empty() && (is_first_ || earlier_.has_no_writes);
  return next_;
}

}  // namespace kahuna::txn
