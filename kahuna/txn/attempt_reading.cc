// The reads of single keys in an Attempt.
#include "kahuna/txn/attempt_state.h"

namespace kahuna::txn {

std::unexpected<Error> Attempt::State::conflict_at(std::string key) {
  has_conflict_ = true;
  next_.conflict = std::move(key);
  return conflict_error();
}

Result<> Attempt::State::check_bucket(std::string_view key) const {
  if (options.bucket.empty() || partition::space_of(key) == options.bucket) return {};
  return fail(ErrorCode::kInvalid, "the transaction is limited to the bucket '" + options.bucket +
                                       "' alone; '" + std::string(key) + "' is not there");
}

Result<> Attempt::State::note(Range range, Read read, bool uncertain) {
  uncertain = uncertain && !earlier_.certain.contains(range);
  if (reads.add(std::move(range), read, uncertain, options.checks_at_commit)) return {};
  return conflict_at(next_.conflict);
}

// Many transactions begin at one moment, but their ages must differ.
void Attempt::State::assign_age(Timestamp now) {
  constexpr uint64_t kTie = 0xffff;
  if (!age_ && now) age_ = Timestamp((now.value() & ~kTie) | (sender.draw() & kTie));
}

void Attempt::State::ask(Request request, Callback<void(Result<Reply>)> done) {
  if (!snapshot.at() && !snapshot.is_requested() && !earlier_.certain.empty())
    take_certain_time(request.of_a_bucket ? request.key + "/" : request.key);
  if (!snapshot.at() && snapshot.is_requested())
    return snapshot.wait(
        [self = shared_from_this(), request = std::move(request),
         done = std::move(done)]() mutable { self->ask(std::move(request), std::move(done)); });
  const bool takes_time = !snapshot.at();
  request.at = takes_time ? kFresh : snapshot.at();
  request.timeout = options.timeout;
  snapshot.on_read();
  // The pair's order lets the state outlive the request.
  std::pair pending(shared_from_this(),
                    takes_time ? AttemptSnapshot::Request(snapshot) : AttemptSnapshot::Request());
  send_read(std::move(request), [pending = std::move(pending), takes_time,
                                 done = std::move(done)](Result<Reply> reply) mutable {
    const Timestamp at = reply ? reply->at : Timestamp();
    if (takes_time) pending.first->assign_age(at);
    pending.second.finish(at);
    if (reply && !at) return done(strange());
    // The next attempt has a later snapshot.
    if (!reply && reply.error().reason == Reason::kVersionsNotKept &&
        pending.first->options.restarts)
      return done(pending.first->conflict_at({}));
    done(std::move(reply));
  });
}

// Nothing is unchanged since the time 0, so the answer names a timestamp at which the earlier attempt's reads are certain.
void Attempt::State::take_certain_time(std::string key) {
  Request request{.kind = kConfirm, .key = std::move(key), .timeout = options.timeout};
  request.body = confirm_body({}, earlier_.certain, earlier_.failures);
  std::pair pending(shared_from_this(), AttemptSnapshot::Request(snapshot));
  sender.ask(std::move(request),
             [pending = std::move(pending)](const Result<Reply>& reply) mutable {
               const Timestamp at = reply ? reply->version : Timestamp();
               if (!at) pending.first->earlier_.certain.clear();
               pending.first->assign_age(at);
               pending.second.finish(at);
             });
}

void Attempt::State::read_single_partition(const std::string& key, bool checks_only,
                                           Callback<void(Result<Reply>)> done) {
  const bool names_earlier = checks_only || !options.checks_at_commit;
  if (reads.all().size() >= kSinglePartitionReadsMax && !checks_only && names_earlier)
    return done(
        fail(ErrorCode::kTooLarge, "a single-bucket transaction reads " +
                                       std::to_string(kSinglePartitionReadsMax) +
                                       " times at most; without naming a bucket it may read more"));
  Request request{.kind = kReadLocal, .key = key, .timeout = options.timeout};
  request.body = local_read_body(names_earlier, checks_only);
  // Its leader confirms that it leads. So the read also follows the writes that went before a claim.
  request.limit = checks_only || options.is_included ? 1 : 0;
  send_read(std::move(request),
            [self = shared_from_this(), done = std::move(done)](Result<Reply> reply) mutable {
              // A node's own transactions have the age of their unit.
              if (reply && self->options.queues && !self->age_) self->age_ = reply->age;
              if (!reply || reply->body.empty()) return done(std::move(reply));
              const auto checked = Body<Checked>::read(reply->body);
              if (!checked) return done(strange());
              if ((*checked)->holds()) return done(std::move(reply));
              done(self->conflict_at(text_of((*checked)->conflict())));
            });
}

Attempt::Seen Attempt::State::seen_in(Reply& reply, Read& read) const {
  Seen seen{.exists = reply.done,
            .value = {.value = std::move(reply.value),
                      .revision = reply.revision,
                      .stamp = reply.stamp,
                      .version = reply.version},
            .is_expired = reply.is_expired};
  uint64_t ttl_ms = 0;
  read = {reply.at, reply.version};
  if (is_single_partition()) {
    read = {.at = kLatest,
            .revision = reply.done ? reply.revision.value() : -1,
            .identity = reply.done ? partition::identity_of(reply.version)
                                   : partition::identity_of_absent(reply.revision)};
    if (const auto checked = Body<Checked>::read(reply.body)) {
      ttl_ms = (*checked)->ttl_ms();
      seen.lease = (*checked)->lease();
      if (ttl_ms > 0) read.identity = (*checked)->identity();
      seen.flushable = (*checked)->flushable();
    }
  } else if (const auto details = Body<keys::Details>::read(reply.body)) {
    ttl_ms = (*details)->ttl_ms();
    seen.lease = (*details)->lease();
    seen.flushable = (*details)->type() == partition::kFlushableType;
  }
  seen.ttl = Duration::millis(static_cast<int64_t>(ttl_ms));
  seen.details = std::move(reply.body);
  return seen;
}

bool Attempt::State::must_repeat(Timestamp mark, Timestamp first_snapshot) const {
  // A later read is validated, so the keys that keep falling due would starve these two kinds of
  // retry. They go by the start of the first attempt, which lies in the millisecond of their age.
  constexpr uint64_t kTie = 0xffff;
  const bool is_retry = claims.has_claimed() || earlier_.is_reserved || earlier_.failures > 0;
  if (age_ && (options.read_only || (snapshot.is_adopted() && is_retry)))
    first_snapshot = std::min(first_snapshot, Timestamp(age_.value() | kTie));
  if (earlier_.listed_at) first_snapshot = std::min(first_snapshot, earlier_.listed_at);
  return was_due_before(mark, first_snapshot);
}

void Attempt::State::ask_later(Request request, Callback<void(Result<Reply>)> done) {
  snapshot.on_later_read(options.isolation == Isolation::kSerializable);
  request.timeout = options.timeout;
  send_read(std::move(request), std::move(done));
}

void Attempt::State::read_snapshot(const std::string& key, Callback<void(Result<Reply>)> done) {
  const auto read_of = [](std::string name) {
    return Request{.kind = kRead,
                   .key = std::move(name),
                   .body = make_body([](auto& builder) { return keys::CreateRead(builder); }),
                   .at = kFresh};
  };
  ask(read_of(key), [self = shared_from_this(), key, read_of,
                     done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply || !self->must_repeat(due_mark(*reply), reply->at)) return done(std::move(reply));
    if (self->reads.may_have_shown(partition::position_of(key), reply->at))
      return done(self->conflict_at(key));
    self->ask_later(read_of(key), [self, key, done = std::move(done)](Result<Reply> later) mutable {
      // A new value does not belong to the state that the other reads show.
      if (later && later->done) return done(self->conflict_at(key));
      done(std::move(later));
    });
  });
}

void Attempt::State::look(const std::string& key, Callback<void(Result<Seen>)> done) {
  reads.note_key(key);
  // The request validates only the reads that have ended by now.
  if (is_single_partition() && !options.checks_at_commit)
    done = [self = shared_from_this(), key, validated = reads.all().size() + 1,
            done = std::move(done)](Result<Seen> seen) mutable {
      if (!seen || self->reads.all().size() <= validated) return done(std::move(seen));
      self->read_single_partition(
          key, /*checks_only=*/true,
          [seen = std::move(seen), done = std::move(done)](Result<Reply> checked) mutable {
            checked ? done(std::move(seen)) : done(fail(std::move(checked.error())));
          });
    };
  auto on_reply = [self = shared_from_this(), key,
                   done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    Read read;
    Seen seen = self->seen_in(*reply, read);
    if (auto noted = self->note({partition::position_of(key), {}}, read, reply->uncertain); !noted)
      return done(fail(std::move(noted.error())));
    done(std::move(seen));
  };
  if (is_single_partition()) return read_single_partition(key, false, std::move(on_reply));
  read_snapshot(key, std::move(on_reply));
}

}  // namespace kahuna::txn
