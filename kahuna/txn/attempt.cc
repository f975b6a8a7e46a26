#include "kahuna/txn/attempt.h"

#include "kahuna/txn/attempt_state.h"
#include "runtime/sync.h"

namespace kahuna::txn {

Attempt::Attempt(RequestSender& sender, TransactionOptions options, Timestamp age, Restart restart)
    : state_(std::make_shared<State>(sender, std::move(options), age, std::move(restart))) {}
Attempt::~Attempt() = default;
Attempt::Attempt(Attempt&&) noexcept = default;

Timestamp Attempt::age() const {
  return state_->age;
}
Duration Attempt::extra_time() const {
  return time_for(state_->reads.size() + state_->writes.size(), state_->bytes);
}
CommitSize Attempt::commit_size() const {
  return state_->commit_size();
}
const Restart& Attempt::restart() const {
  if (state_->takes_automatic_locks() && state_->next.failures == 0 && !state_->next.is_reserved)
    state_->next.claims = state_->next_claims();
  return state_->next;
}
void Attempt::give_up() {
  state_->release();
}
void Attempt::unlock() {
  state_->unlock();
}
bool Attempt::has_met_a_lock() const {
  return state_->has_met_a_lock;
}
bool Attempt::is_overtaken() const {
  return state_->has_conflict;
}

void Attempt::look(std::string_view key, Callback<void(Result<Seen>)> done) {
  State& state = *state_;
  if (auto sound = state.check_bucket(key); !sound) return done(fail(std::move(sound.error())));
  if (state.reads.size() >= state.options.keys_max &&
      !state.reads.contains({partition::position_of(key), {}}))
    return done(too_much("reads", state.options.keys_max, "keys and ranges"));
  if (state.options.locks && !state.holds(key)) {
    return lock(
        key, LockMode::kExclusive,
        [state = state_, key = std::string(key), done = std::move(done)](Result<> locked) mutable {
          if (!locked) return done(fail(std::move(locked.error())));
          state->look(key, std::move(done));
        });
  }
  state.look(std::string(key), std::move(done));
}

void Attempt::get(std::string_view key, Callback<void(Result<std::optional<Value>>)> done) {
  if (const auto own = state_->writes.find(key); own != state_->writes.end()) {
    if (!own->second.value) return done(std::nullopt);
    return done(Value{.value = *own->second.value});
  }
  look(key, [done = std::move(done)](Result<Seen> seen) mutable {
    if (!seen) return done(fail(std::move(seen.error())));
    seen->exists ? done(std::move(seen->value)) : done(std::nullopt);
  });
}

void Attempt::State::look(const std::string& key, Callback<void(Result<Seen>)> done) {
  if (first_read.empty()) first_read = key;
  // The request validates only the reads that have ended by now.
  if (is_single_partition() && !options.checks_at_commit)
    done = [self = shared_from_this(), key, validated = reads.size() + 1,
            done = std::move(done)](Result<Seen> seen) mutable {
      if (!seen || self->reads.size() <= validated) return done(std::move(seen));
      self->read_single_partition(
          key, /*checks_only=*/true,
          [seen = std::move(seen), done = std::move(done)](Result<Reply> checked) mutable {
            checked ? done(std::move(seen)) : done(fail(std::move(checked.error())));
          });
    };
  auto on_reply = [self = shared_from_this(), key,
                   done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    Read read{reply->at, reply->version};
    uint64_t ttl_ms = 0, lease = 0;
    bool flushable = false;
    if (self->is_single_partition()) {
      read = {.at = kLatest,
              .revision = reply->done ? reply->revision.value() : -1,
              .identity = reply->done ? partition::identity_of(reply->version)
                                      : partition::identity_of_absent(reply->revision)};
      if (const auto checked = Body<Checked>::read(reply->body)) {
        ttl_ms = (*checked)->ttl_ms();
        lease = (*checked)->lease();
        if (ttl_ms > 0) read.identity = (*checked)->identity();
        flushable = (*checked)->flushable();
      }
    } else if (const auto details = Body<keys::Details>::read(reply->body)) {
      ttl_ms = (*details)->ttl_ms();
      lease = (*details)->lease();
      flushable = (*details)->type() == partition::kFlushableType;
    }
    if (auto noted = self->note({partition::position_of(key), {}}, read, reply->uncertain); !noted)
      return done(fail(std::move(noted.error())));
    done(Seen{.exists = reply->done,
              .value = {.value = std::move(reply->value),
                        .revision = reply->revision,
                        .stamp = reply->stamp,
                        .version = reply->version},
              .ttl = Duration::millis(static_cast<int64_t>(ttl_ms)),
              .flushable = flushable,
              .details = std::move(reply->body),
              .lease = lease});
  };
  if (is_single_partition()) return read_single_partition(key, false, std::move(on_reply));
  Request request{.kind = kRead, .key = key};
  request.body = make_body([](auto& builder) { return keys::CreateRead(builder); });
  ask(std::move(request), std::move(on_reply));
}

// --- locks ---

void Attempt::lock(std::string_view key, LockMode how, Callback<void(Result<>)> done) {
  state_->lock(std::string(key), partition::position_of(key), {}, how, std::move(done));
}

void Attempt::took_lock(uint64_t session) {
  state_->session = session;
  state_->on_locked();
}

void Attempt::lock_bucket(std::string_view bucket, std::string_view from, std::string_view to,
                          LockMode how, Callback<void(Result<>)> done) {
  const std::string first = std::string(bucket) + "/", last = std::string(bucket) + "0";
  state_->lock(from.empty() ? first : std::string(from),
               partition::position_in(bucket, from.empty() ? first : from),
               partition::position_in(bucket, to.empty() ? last : to), how, std::move(done));
}

// --- writing ---

void Attempt::put(std::string_view key, std::string_view value, std::optional<Duration> ttl) {
  if (ttl == Duration()) ttl.reset();
  state_->write(key, {.value = std::string(value), .ttl = ttl});
}
void Attempt::replace(std::string_view key, std::string_view value) {
  constexpr uint8_t kExpiry = 1;
  state_->write(key, {.value = std::string(value), .keeps = kExpiry});
}
void Attempt::put_keeping_ttl(std::string_view key, std::string_view value) {
  constexpr uint8_t kDeadline = 4;
  state_->write(key, {.value = std::string(value), .keeps = kDeadline});
}
void Attempt::put_keeping_lease(std::string_view key, std::string_view value,
                                std::optional<Duration> ttl) {
  constexpr uint8_t kExpiry = 1, kLease = 5;
  if (ttl == Duration()) ttl.reset();
  // A leader that has not learned of the new level yet takes kExpiry too.
  state_->write(key, {.value = std::string(value), .ttl = ttl, .keeps = ttl ? kExpiry : kLease});
}
void Attempt::extend(std::string_view key, std::optional<Duration> ttl) {
  constexpr uint8_t kValue = 2;
  state_->write(key, {.value = std::string(), .ttl = ttl, .keeps = kValue});
}
void Attempt::patch(std::string_view page, std::string patch) {
  constexpr uint8_t kEnds = 3;
  state_->write(page, {.value = std::move(patch), .keeps = kEnds});
}
void Attempt::set_events(std::string_view key, std::string events) {
  state_->writes.find(key)->second.events = std::move(events);
}
void Attempt::remove(std::string_view key) {
  state_->write(key, {});
}

void Attempt::keep_writes() {
  if (!MUTANT(shared_commit_merges_writes)) ++state_->unit;
}

bool Attempt::writes(std::string_view key) const {
  return state_->writes.contains(key);
}

ReadSet Attempt::read_set() const {
  ReadSet set{state_->at,     state_->is_uncertain, state_->first_read, {}, state_->restart.certain,
              state_->claims, state_->has_claimed};
  for (const auto& read : state_->reads) set.ranges.insert(set.ranges.end(), read.first);
  return set;
}

Timestamp Attempt::snapshot() const {
  return state_->at;
}

void Attempt::adopt(const ReadSet& reads) {
  state_->at = reads.at;
  state_->is_uncertain = reads.is_uncertain;
  state_->first_read = reads.first_key;
  state_->claims = reads.claims;
  state_->has_claimed = reads.has_claimed;
  for (const State::Range& range : reads.ranges)
    state_->reads[range] = {.at = reads.at, .is_adopted = true};
}

void Attempt::expect(std::string_view name, Revision revision) {
  // Any earlier read of the key is irrelevant: only the revision at commit counts.
  state_->reads.insert_or_assign({partition::position_of(name), {}},
                                 State::Read{.at = kLatest, .revision = revision.value()});
  // A lock's name may not anchor a commit. Any other key may.
  if (name.starts_with(partition::kReservedPrefix))
    name.remove_prefix(partition::kReservedPrefix.size());
  if (state_->first_read.empty()) state_->first_read = name;
  state_->expects = true;
}

// As partition/format/fence.h describes it.
void Attempt::require(std::string_view lock, Revision token, std::optional<Revision> newest) {
  const std::string name = std::string(partition::kLockPrefix).append(lock);
  if (MUTANT(fence_compares_the_newest_token)) return expect(name, newest.value_or(token));
  state_->fences.try_emplace(
      {partition::position_of(name), static_cast<uint64_t>(token.value()) + 1},
      token.value() >= 0 && newest ? *newest : Revision(INT64_MAX));
  if (state_->first_read.empty())
    state_->first_read = name.substr(partition::kReservedPrefix.size());
  state_->expects = true;
}

void Attempt::commit(CommitAs how, Callback<void(Result<std::optional<Committed>>)> done) {
  State& state = *state_;
  // All its reads held at one time.
  const bool checked = state.read_at_several_times && !state.reads.empty();
  for (const auto& [key, write] : state.writes)
    if (auto sound = state.check_bucket(key); !sound) return done(fail(std::move(sound.error())));
  if (how.takes_place && state.writes.empty() && state.is_single_partition() &&
      !state.reads.empty()) {
    // A range is compared by its sum, for which its partition needs an entry.
    const auto has_sum = [](const auto& read) { return read.second.sum.has_value(); };
    how.records_outcome |= std::any_of(state.reads.begin(), state.reads.end(), has_sum);
  } else {
    how.takes_place = false;
  }
  const CommitSize size = state.commit_size();
  // One request confirms only so many reads, and ends no reservation.
  const bool confirms_in_pieces =
      size.is_large() &&
      (state.is_single_partition() || state.needs_confirmation() || state.restart.is_reserved);
  const bool only_reads = state.writes.empty() && !how.records_outcome && !state.expects &&
                          !how.takes_place && !confirms_in_pieces;
  // Its reads were not confirmed while it might still write.
  if (only_reads && state.is_single_partition() && !state.reads.empty())
    return state.read_single_partition(
        state.reads.contains({partition::position_of(how.anchor), {}}) ? how.anchor
                                                                       : state.first_read,
        true, [its = state_, done = std::move(done)](Result<Reply> reply) mutable {
          if (reply) its->release_claims();
          if (reply) return done(Committed{.version = reply->version});
          if (its->has_conflict) return done(std::nullopt);
          done(fail(std::move(reply.error())));
        });
  if (only_reads && !checked && state.needs_confirmation()) return state.confirm(std::move(done));
  if (only_reads && (!checked || MUTANT(reads_of_several_times))) {
    state.release();
    return done(Committed{.version = state.at});
  }
  const auto is_key = [](const auto& write) {
    return partition::owner_of_page(write.first).empty();
  };
  if (state.writes.size() > state.options.keys_max &&
      std::cmp_greater(std::ranges::count_if(state.writes, is_key), state.options.keys_max))
    return done(too_much("writes", state.options.keys_max, "keys"));
  if (state.bytes > state.options.bytes_max)
    return done(too_much("writes", state.options.bytes_max, "bytes"));
  Request request{.kind = kCommit,
                  .writes = true,
                  .key = !how.anchor.empty()    ? how.anchor
                         : state.writes.empty() ? state.first_read
                                                : state.anchor,
                  .timeout = state.options.timeout};
  if (state.options.restarts) request.timeout = std::max(*request.timeout, kCommitTimeoutMin);
  auto on_reply = [its = state_, done = std::move(done)](Result<Reply> reply) mutable {
    // The commit released the locks where it wrote.
    if (reply && reply->done) {
      std::erase_if(its->locked, [&](const std::string& key) { return its->writes.contains(key); });
      std::erase_if(its->claims, [&](const auto& claim) {
        return its->writes.contains(partition::key_of(claim.first.first));
      });
    }
    reply && !reply->done ? its->unlock() : its->release();
    if (!reply) return done(fail(std::move(reply.error())));
    if (!reply->done) {
      if (!its->age) its->age = reply->age;
      if (its->writes.empty() && !its->expects && its->commit_size().is_large())
        its->next.failures = its->restart.failures + 1;
      its->next.is_reserved = reply->age && its->commit_size().is_large();
      constexpr char kConflict = 4;  // partition::Verdict
      if (reply->body.starts_with(kConflict)) its->next.conflict = reply->body.substr(1);
      its->has_met_a_lock = reply->body == kLockedBody;
      return done(std::nullopt);
    }
    done(Committed{
        .version = reply->version, .replayed = reply->replayed, .note = std::move(reply->body)});
  };
  for (const auto& [range, read] : state.reads)
    if (!range.second.empty() && read.at != state.at)
      state.earlier_ranges.emplace_back(range, read);
  // Lost pieces abort a commit, but only a conflict may end a small one that writes nothing.
  const bool may_abort = !state.writes.empty() || state.options.restarts;
  if (size.is_large() || how.in_pieces || (may_abort && FAULT_POINT(small_commit_goes_in_pieces)))
    return send_pieces(state.sender, std::move(request), state.pieces(std::move(how), size),
                       std::move(on_reply));
  request.body = state.body(how, nullptr);
  state.sender.ask(std::move(request), std::move(on_reply));
}

// --- in a fiber ---

Result<std::optional<Value>> Attempt::get(Suspend s, std::string_view key) {
  return await<Result<std::optional<Value>>>(s, [&](auto done) { get(key, std::move(done)); });
}
Result<std::vector<Item>> Attempt::scan(Suspend s, std::string_view bucket, ScanOptions options) {
  return await<Result<std::vector<Item>>>(
      s, [&](auto done) { scan(bucket, std::move(options), std::move(done)); });
}
Result<> Attempt::lock(Suspend s, std::string_view key, LockMode how) {
  return await<Result<>>(s, [&](auto done) { lock(key, how, std::move(done)); });
}
Result<> Attempt::lock_bucket(Suspend s, std::string_view bucket, std::string_view from,
                              std::string_view to, LockMode how) {
  return await<Result<>>(s,
                         [&](auto done) { lock_bucket(bucket, from, to, how, std::move(done)); });
}
Result<Attempt::Seen> Attempt::look(Suspend s, std::string_view key) {
  return await<Result<Seen>>(s, [&](auto done) { look(key, std::move(done)); });
}
Result<std::vector<Attempt::Seen>> Attempt::look_all(Suspend s,
                                                     const std::vector<std::string_view>& keys) {
  // It outlives a fiber that is cancelled.
  struct Reads {
    Result<std::vector<Seen>> seen;
    WaitGroup pending;
  };
  const auto reads = std::make_shared<Reads>();
  reads->seen->resize(keys.size());
  constexpr size_t kAtOnce = 256;
  for (size_t i = 0; i < keys.size() && reads->seen; ++i) {
    if (i > 0 && i % kAtOnce == 0) reads->pending.wait(s);
    reads->pending.add();
    look(keys[i], [reads, i](Result<Seen> seen) {
      if (reads->seen && seen)
        (*reads->seen)[i] = *std::move(seen);
      else if (reads->seen)
        reads->seen = fail(std::move(seen.error()));
      reads->pending.done();
    });
  }
  reads->pending.wait(s);
  return std::move(reads->seen);
}

Result<std::optional<Committed>> Attempt::commit(Suspend s, CommitAs how) {
  return await<Result<std::optional<Committed>>>(
      s, [&](auto done) { commit(std::move(how), std::move(done)); });
}

}  // namespace kahuna::txn
