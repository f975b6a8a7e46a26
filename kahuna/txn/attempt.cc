#include "kahuna/txn/attempt.h"

#include "kahuna/txn/attempt_state.h"
#include "runtime/check.h"
#include "runtime/sync.h"

namespace kahuna::txn {

using Keeps = AttemptWrites::Keeps;

Attempt::Attempt(RequestSender& sender, TransactionOptions options, Timestamp age, Restart restart)
    : state_(std::make_shared<State>(sender, std::move(options), age, std::move(restart))) {}
Attempt::~Attempt() = default;
Attempt::Attempt(Attempt&&) noexcept = default;

Timestamp Attempt::age() const {
  return state_->age();
}
Duration Attempt::extra_time() const {
  return time_for(state_->reads.all().size() + state_->writes.last().size(),
                  state_->writes.bytes());
}
CommitSize Attempt::commit_size() const {
  return state_->commit_size();
}
const Restart& Attempt::restart() const {
  return state_->next_restart();
}
void Attempt::give_up() {
  state_->release();
}
void Attempt::unlock() {
  state_->locks.release(state_->age());
}
bool Attempt::has_met_a_lock() const {
  return state_->has_met_a_lock();
}
bool Attempt::is_overtaken() const {
  return state_->has_conflict() || std::ranges::any_of(state_->included, [](const auto& each) {
           return each.state->has_conflict();
         });
}

void Attempt::look(std::string_view key, Callback<void(Result<Seen>)> done) {
  State& state = *state_;
  if (auto sound = state.check_bucket(key); !sound) return done(fail(std::move(sound.error())));
  if (state.reads.all().size() >= state.options.keys_max &&
      !state.reads.all().contains({partition::position_of(key), {}}))
    return done(too_much("reads", state.options.keys_max, "keys and ranges"));
  if (state.options.locks && !state.locks.holds(key)) {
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
  if (const auto own = state_->writes.last().find(key); own != state_->writes.last().end()) {
    if (!own->second.value) return done(std::nullopt);
    return done(Value{.value = *own->second.value});
  }
  look(key, [done = std::move(done)](Result<Seen> seen) mutable {
    if (!seen) return done(fail(std::move(seen.error())));
    seen->exists ? done(std::move(seen->value)) : done(std::nullopt);
  });
}

// --- locks ---

void Attempt::lock(std::string_view key, LockMode how, Callback<void(Result<>)> done) {
  state_->lock(std::string(key), {partition::position_of(key), {}}, how, std::move(done));
}

void Attempt::took_lock(uint64_t session) {
  state_->locks.join(session);
  state_->on_locked();
}

void Attempt::lock_bucket(std::string_view bucket, std::string_view from, std::string_view to,
                          LockMode how, Callback<void(Result<>)> done) {
  const std::string first = std::string(bucket) + "/", last = std::string(bucket) + "0";
  state_->lock(from.empty() ? first : std::string(from),
               {partition::position_in(bucket, from.empty() ? first : from),
                partition::position_in(bucket, to.empty() ? last : to)},
               how, std::move(done));
}

void Attempt::claim(Callback<void(Result<ContendedKeys>)> done) {
  state_->claim(std::move(done));
}

void Attempt::renew_claims() {
  state_->renew();
}

void Attempt::renew_explicit_locks() {
  state_->claims.renew(state_->age(), state_->locks.ranges());
}

// --- writing ---

void Attempt::put(std::string_view key, std::string_view value, std::optional<Duration> ttl) {
  if (ttl == Duration()) ttl.reset();
  state_->writes.add(key, {.value = std::string(value), .ttl = ttl});
}
void Attempt::replace(std::string_view key, std::string_view value) {
  state_->writes.add(key, {.value = std::string(value), .keeps = Keeps::kExpiry});
}
void Attempt::put_keeping_ttl(std::string_view key, std::string_view value) {
  state_->writes.add_keeping_expiry(key, value);
}
void Attempt::put_keeping_lease(std::string_view key, std::string_view value,
                                std::optional<Duration> ttl) {
  if (ttl == Duration()) ttl.reset();
  // A leader that has not learned of the new level yet takes kExpiry too.
  state_->writes.add(
      key,
      {.value = std::string(value), .ttl = ttl, .keeps = ttl ? Keeps::kExpiry : Keeps::kLease});
}
void Attempt::put_under_lease(std::string_view key, std::string_view value, Attachment attachment) {
  state_->writes.add(
      key, {.value = std::string(value), .keeps = Keeps::kNewLease, .attachment = attachment});
}
void Attempt::extend(std::string_view key, std::optional<Duration> ttl) {
  state_->writes.add(key, {.value = std::string(), .ttl = ttl, .keeps = Keeps::kValue});
}
void Attempt::patch(std::string_view page, std::string patch) {
  state_->writes.add(page, {.value = std::move(patch), .keeps = Keeps::kEnds});
}
void Attempt::take_numbers(std::string_view key, uint64_t count) {
  state_->writes.add_taken(key, count);
}
void Attempt::set_events(std::string_view key, std::string events) {
  state_->writes.set_events(key, std::move(events));
}
void Attempt::remove(std::string_view key) {
  state_->writes.add(key, {});
}

void Attempt::keep_writes() {
  state_->writes.keep();
}

bool Attempt::writes(std::string_view key) const {
  return state_->writes.contains(key);
}

void Attempt::include(const Attempt& ephemeral, Timestamp as_of) {
  CHECK(ephemeral.state_->is_single_partition());
  state_->included.push_back({ephemeral.state_, as_of});
}

ReadSet Attempt::read_set() const {
  const State& state = *state_;
  const bool is_uncertain = state.reads.is_uncertain() || state.snapshot.has_later_reads();
  return {state.snapshot.at(),       is_uncertain,          state.reads.first_key(),
          state.reads.ranges(),      state.certain_reads(), state.claims.all(),
          state.claims.has_claimed()};
}

Timestamp Attempt::snapshot() const {
  return state_->snapshot.at();
}

void Attempt::adopt(const ReadSet& reads) {
  state_->snapshot.adopt(reads.at);
  if (!reads.ranges.empty()) state_->snapshot.on_read();
  state_->reads.note_key(reads.first_key);
  state_->reads.adopt(reads.ranges, reads.at, reads.is_uncertain);
  state_->claims.adopt(reads);
}

void Attempt::mark_as_draining() {
  state_->drains = true;
}

void Attempt::set_import_epoch(uint64_t epoch) {
  state_->import_epoch = epoch;
}

void Attempt::expect(std::string_view name, Revision revision) {
  state_->reads.expect(partition::position_of(name), revision);
  // A lock's name may not anchor a commit. Any other key may.
  if (name.starts_with(partition::kReservedPrefix))
    name.remove_prefix(partition::kReservedPrefix.size());
  state_->reads.note_key(name);
}

// As partition/format/fence.h describes it.
void Attempt::require(std::string_view lock, Revision token) {
  const std::string name = std::string(partition::kLockPrefix).append(lock);
  state_->reads.add_fence(partition::position_of(name), static_cast<uint64_t>(token.value()) + 1);
  state_->reads.note_key(std::string_view(name).substr(partition::kReservedPrefix.size()));
}

void Attempt::commit(CommitAs how, Callback<void(Result<std::optional<Committed>>)> done) {
  state_->commit(std::move(how), std::move(done));
}

void Attempt::check_reads(Callback<void(Result<bool>)> done) {
  state_->check_reads(std::move(done));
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
                                                     const std::vector<std::string_view>& keys,
                                                     size_t at_once) {
  // It outlives a fiber that is cancelled.
  struct Reads {
    Result<std::vector<Seen>> seen;
    WaitGroup pending;
  };
  const auto reads = std::make_shared<Reads>();
  reads->seen->resize(keys.size());
  for (size_t i = 0; i < keys.size() && reads->seen; ++i) {
    if (i > 0 && i % at_once == 0) reads->pending.wait(s);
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
