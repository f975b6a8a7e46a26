// The state of an Attempt. Only its own files include this one.
#pragma once

#include <algorithm>
#include <map>
#include <utility>

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/identity.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/txn/attempt.h"
#include "kahuna/txn/receipts.h"
#include "kahuna/txn/upload.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/kinds_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::txn {

inline constexpr uint8_t kRead = uint8_t(wire::RequestKind::Read),
                         kRange = uint8_t(wire::RequestKind::Range),
                         kCommit = uint8_t(wire::RequestKind::Commit),
                         kLock = uint8_t(wire::RequestKind::TxnLock),
                         kUnlock = uint8_t(wire::RequestKind::TxnUnlock),
                         kReadLocal = uint8_t(wire::RequestKind::TxnRead),
                         kConfirm = uint8_t(wire::RequestKind::TxnConfirm),
                         kTimestamp = uint8_t(wire::RequestKind::Timestamp);
inline constexpr size_t kSinglePartitionReadsMax = 256;  // each names those before it
inline constexpr int64_t kAnyRevision = -2;
inline constexpr uint32_t kPageMax = 1000;
// A commit that is sent just before the deadline still gets its outcome.
inline constexpr Duration kCommitTimeoutMin = Duration::seconds(1);

inline uint64_t ttl_millis_of(std::optional<Duration> ttl) {
  return ttl ? static_cast<uint64_t>(std::max<int64_t>(ttl->nanos() / 1'000'000, 1)) : 0;
}
inline std::unexpected<Error> strange() {
  return fail(ErrorCode::kVersion, "the server's answer is malformed");
}
inline std::unexpected<Error> too_much(std::string_view verb, size_t limit, std::string_view of) {
  return fail(ErrorCode::kTooLarge, "the transaction " + std::string(verb) + " more than " +
                                        std::to_string(limit) + " " + std::string(of) +
                                        "; do it in parts");
}

inline std::unexpected<Error> conflict_error() {
  return fail(ErrorCode::kTimeout, "another transaction has changed a key that this one has read");
}

struct Attempt::State : std::enable_shared_from_this<State> {
  using Range = std::pair<std::string, std::string>;  // positions; one alone: no end
  struct Read {
    Timestamp at;       // when it was read first
    Timestamp version;  // of a single key
    // Of a transaction in one bucket: the key's revision, -1 if there was none; or the sum of a range.
    int64_t revision = kAnyRevision;
    std::optional<uint64_t> sum;
    uint64_t identity = 0;    // as in txn::Read
    bool is_adopted = false;  // its version is not known
  };
  struct Write {
    std::optional<std::string> value;  // none: deleted
    std::optional<Duration> ttl;
    uint8_t keeps = 0;  // partition::Keeps
    uint64_t unit = 0;  // calls of keep_writes() before it
    std::string events;

    // Turns the stored item into the one that the attempt reads after this write of a value.
    void apply_to(Item& item) const {
      constexpr uint8_t kExpiry = 1, kValue = 2, kDeadline = 4;
      item.value = {.value = keeps == kValue ? item.value.value : *value};
      item.identity = 0;
      if (ttl || (keeps != kExpiry && keeps != kDeadline))
        item.ttl = Duration::millis(static_cast<int64_t>(ttl_millis_of(ttl)));
      if (keeps == 0 || keeps == kDeadline) item.lease = 0;
    }
  };
  RequestSender& sender;
  const TransactionOptions options;
  Timestamp age;
  Timestamp at;  // of the next reads; 0: a new time
  bool read_at_several_times = false;
  bool has_conflict = false;                   // it has seen that it cannot be committed
  bool expects = false;                        // a condition is checked at commit
  uint64_t session = 0;                        // of its locks
  std::set<std::string, std::less<>> locked;   // keys inside its locks
  std::map<Range, std::string> locked_ranges;  // each with a key of its bucket
  std::string first_read;
  bool has_snapshot = false;  // a read at a time was sent
  // A read that takes a new timestamp is under way. Only then do others wait, and its answer always releases them.
  bool awaits_timestamp = false;
  std::vector<Callback<void()>> waiting;
  uint64_t locks_taken = 0;
  Restart restart, next;      // from the attempt before, and for the next one
  bool is_uncertain = false;  // a read may show a write that was applied after `at` was issued
  std::map<Range, Read> reads;
  std::vector<std::pair<Range, Read>> earlier_ranges;  // at the commit: those read before `at`
  std::map<std::pair<std::string, uint64_t>, Revision> fences;  // by position and identity
  std::map<std::string, Write, std::less<>> writes;
  std::multimap<std::string, Write> kept_writes;  // in their order, before those of `writes`
  uint64_t unit = 0;
  ClaimSet claims;
  bool has_claimed = false, has_met_a_lock = false;
  uint64_t reads_sent = 0, reads_open = 0;
  std::string anchor;  // the first key written
  size_t bytes = 0;    // written

  State(RequestSender& a, TransactionOptions o, Timestamp its_age, Restart its_restart)
      : sender(a),
        options(std::move(o)),
        age(its_age),
        at(its_restart.at),
        restart(std::move(its_restart)),
        next{.conflict = restart.conflict},
        claims(std::move(restart.claims)) {}

  // attempt_claims.cc
  bool takes_automatic_locks() const { return options.restarts && !options.locks && session == 0; }
  void send_read(Request request, Callback<void(Result<Reply>)> done);
  // The reads that the leader must validate if the snapshot moves. None: the read does not queue.
  std::optional<std::set<Range>> add_queue(Request& request) const;
  Result<> on_queued(const std::string& key, const Reply& reply, bool may_move);
  Request claims_request(bool releases) const;
  void release_claims();
  ClaimSet next_claims() const;
  // The reply is not awaited: an unreleased lock expires.
  void release() {
    release_claims();
    unlock();
  }
  void unlock() {
    for (const std::string& key : std::exchange(locked, {}))
      sender.ask(lock_request(kUnlock, key, partition::position_of(key), {}, {}),
                 [](Result<Reply>) {});
    for (const auto& [range, key] : std::exchange(locked_ranges, {}))
      sender.ask(lock_request(kUnlock, key, range.first, range.second, {}), [](Result<Reply>) {});
  }

  Request lock_request(uint8_t kind, const std::string& key, const std::string& from,
                       const std::string& to, LockMode how) const {
    Request request{.kind = kind, .writes = true, .key = key, .timeout = options.timeout};
    request.body = make_body([&](auto& builder) {
      const auto first = bytes_in(builder, from), last = bytes_in(builder, to);
      return CreateLock(builder, session, age.value(), first, last, how == LockMode::kExclusive);
    });
    return request;
  }
  void lock(const std::string& key, std::string from, std::string to, LockMode how,
            Callback<void(Result<>)> done) {
    // The oldest transaction wins, so a lock needs an age.
    if (!age) {
      sender.ask({.kind = kTimestamp, .timeout = options.timeout},
                 [self = shared_from_this(), key, from, to, how,
                  done = std::move(done)](Result<Reply> now) mutable {
                   if (!now) return done(fail(std::move(now.error())));
                   if (!now->version) return done(strange());
                   self->assign_age(now->version);
                   self->lock(key, from, to, how, std::move(done));
                 });
      return;
    }
    if (session == 0) session = sender.draw() | 1;
    // Some partitions of a range may grant the lock although the request fails.
    if (!to.empty()) locked_ranges.try_emplace({from, to}, key);
    sender.ask(
        lock_request(kLock, key, from, to, how),
        [self = shared_from_this(), key, done = std::move(done)](Result<Reply> reply) mutable {
          // Whatever became of the lock, the transaction has changed nothing.
          if (!reply && did_it_happen(reply.error().code) == Happened::kUnknown)
            reply.error().code = ErrorCode::kUnavailable;
          if (!reply) return done(fail(std::move(reply.error())));
          if (!reply->done) {  // it does not wait
            self->has_conflict = true;
            return done(conflict_error());
          }
          self->locked.insert(key);
          self->on_locked();
          done({});
        });
  }
  // Later reads are as new as the lock.
  void on_locked() {
    read_at_several_times |= has_snapshot;
    at = {};
    restart.certain.clear();
    ++locks_taken;
  }

  // A key that was read before keeps its time. Another version of it means a conflict.
  Result<> note(Range range, Read read, bool uncertain) {
    is_uncertain |= uncertain && !restart.certain.contains(range);
    const auto [before, is_new] = reads.try_emplace(std::move(range), read);
    if (MUTANT(lock_moves_the_first_read)) before->second = read;
    const Read& first = before->second;
    const bool is_same =
        !options.checks_at_commit || (first.revision == read.revision && first.sum == read.sum &&
                                      first.identity == read.identity);
    if (first.is_adopted && first.at == read.at) return {};
    if (is_new || (first.version == read.version && is_same)) return {};
    has_conflict = true;
    return conflict_error();
  }
  // A write there depends on the first read of the key, perhaps in a range.
  Read read_of(std::string its_position) const {
    const Range key{std::move(its_position), std::string()};
    const std::string& position = key.first;
    const auto read = reads.find(key);
    if (read != reads.end()) return read->second;
    if (is_single_partition()) return {};
    Read first{.at = at};
    for (const auto& [range, its] : earlier_ranges)
      if (range.first <= position && position < range.second && (!first.at || its.at < first.at))
        first.at = its.at;
    return first;
  }

  // The waiting reads own this state. So a request for the time that is destroyed unanswered must drop them.
  struct DropWaiting {
    void operator()(State* state) const { (void)std::exchange(state->waiting, {}); }
  };
  using TimeClaim = std::unique_ptr<State, DropWaiting>;
  struct Pending {
    std::shared_ptr<State> state;  // outlives the claim
    TimeClaim claim;
  };

  // Sends a read. The first one obtains the timestamp, and others wait for it.
  void ask(Request request, Callback<void(Result<Reply>)> done) {
    if (!at && !awaits_timestamp && !restart.certain.empty())
      take_certain_time(request.of_a_bucket ? request.key + "/" : request.key);
    if (!at && awaits_timestamp) {
      waiting.push_back(
          [self = shared_from_this(), request = std::move(request),
           done = std::move(done)]() mutable { self->ask(std::move(request), std::move(done)); });
      return;
    }
    const bool takes_time = !at;
    request.at = takes_time ? kFresh : at;
    request.timeout = options.timeout;
    has_snapshot = true;
    awaits_timestamp |= takes_time || MUTANT(every_read_claims_the_time);
    send_read(std::move(request),
              [pending = Pending{shared_from_this(), TimeClaim(takes_time ? this : nullptr)},
               locks = locks_taken, done = std::move(done)](Result<Reply> reply) mutable {
                if (State* claimed = pending.claim.release())
                  claimed->begin(reply ? reply->at : Timestamp(), locks);
                if (reply && !reply->at) return done(strange());
                done(std::move(reply));
              });
  }
  // Nothing is unchanged since the time 0, so the answer names a timestamp at which the earlier attempt's reads are certain.
  void take_certain_time(std::string key) {
    Request request{.kind = kConfirm, .key = std::move(key), .timeout = options.timeout};
    request.body = confirm_body({}, restart.certain, restart.failures);
    awaits_timestamp = true;
    sender.ask(std::move(request), [pending = Pending{shared_from_this(), TimeClaim(this)},
                                    locks = locks_taken](const Result<Reply>& reply) mutable {
      State* self = pending.claim.release();
      const Timestamp certain_at = reply ? reply->version : Timestamp();
      if (!certain_at) self->restart.certain.clear();
      self->begin(certain_at, locks);
    });
  }
  static std::string confirm_body(Timestamp read_at, const std::set<Range>& ranges,
                                  uint32_t attempt) {
    return make_body([&](auto& builder) {
      std::vector<flatbuffers::Offset<txn::Read>> all;
      for (const Range& range : ranges) {
        const auto from = bytes_in(builder, range.first), to = bytes_in(builder, range.second);
        all.push_back(CreateRead(builder, from, to));
      }
      return CreateConfirm(builder, read_at.value(), builder.CreateVector(all), 0, attempt);
    });
  }
  // Many transactions begin at one moment, but their ages must differ.
  void assign_age(Timestamp now) {
    constexpr uint64_t kTie = 0xffff;
    if (!age && now) age = Timestamp((now.value() & ~kTie) | (sender.draw() & kTie));
  }
  void begin(Timestamp now, uint64_t locks_before) {
    if (locks_before == locks_taken) at = now;  // otherwise it may be older than a lock
    assign_age(now);
    awaits_timestamp = false;
    for (Callback<void()>& each : std::exchange(waiting, {})) each();
  }

  bool holds(std::string_view key) const { return locked.contains(key); }
  void look(const std::string& key, Callback<void(Result<Seen>)> done);

  void write(std::string_view key, Write write) {
    if (writes.empty()) anchor = key;
    write.unit = unit;
    // Keys often come in ascending order.
    const size_t count = writes.size();
    const auto before = writes.try_emplace(writes.end(), std::string(key));
    const bool repeats = writes.size() == count;
    if (repeats && before->second.unit < unit)
      kept_writes.emplace(key, std::move(before->second));
    else if (repeats)
      bytes -= key.size() + (before->second.value ? before->second.value->size() : 0);
    bytes += key.size() + (write.value ? write.value->size() : 0);
    before->second = std::move(write);
  }

  bool is_single_partition() const { return !options.bucket.empty() || options.one_partition; }
  // A transaction in one bucket takes no keys of others.
  Result<> check_bucket(std::string_view key) const {
    if (options.bucket.empty() || partition::space_of(key) == options.bucket) return {};
    return fail(ErrorCode::kInvalid, "the transaction is limited to the bucket '" + options.bucket +
                                         "' alone; '" + std::string(key) + "' is not there");
  }

  auto put_reads(flatbuffers::FlatBufferBuilder& builder) const {
    ReadList all;
    for (const auto& [range, read] : reads) all.push_back(put_read(builder, range, read));
    return builder.CreateVector(all);
  }
  // Reads the newest value of a key, or nothing, and checks that all earlier reads still hold.
  void read_single_partition(const std::string& key, bool checks_only,
                             Callback<void(Result<Reply>)> done) {
    const bool names_earlier = checks_only || !options.checks_at_commit;
    if (reads.size() >= kSinglePartitionReadsMax && !checks_only && names_earlier)
      return done(fail(ErrorCode::kTooLarge,
                       "a single-bucket transaction reads " +
                           std::to_string(kSinglePartitionReadsMax) +
                           " times at most; without naming a bucket it may read more"));
    Request request{.kind = kReadLocal, .key = key, .timeout = options.timeout};
    request.body = make_body([&](auto& builder) {
      return CreateLocalRead(builder, names_earlier ? put_reads(builder) : 0, checks_only);
    });
    request.limit = checks_only ? 1 : 0;  // its leader confirms that it leads
    send_read(std::move(request),
              [self = shared_from_this(), done = std::move(done)](Result<Reply> reply) mutable {
                if (!reply || reply->body.empty()) return done(std::move(reply));
                const auto checked = Body<Checked>::read(reply->body);
                if (!checked) return done(strange());
                if ((*checked)->holds()) return done(std::move(reply));
                self->has_conflict = true;
                self->next.conflict = text_of((*checked)->conflict());
                done(conflict_error());
              });
  }

  // One key alone is linearizable, whenever its version was applied.
  bool needs_confirmation() const {
    return is_uncertain && options.isolation == Isolation::kSerializable &&
           (reads.size() > 1 || (!reads.empty() && !reads.begin()->first.second.empty())) &&
           !MUTANT(readers_not_confirmed);
  }
  void confirm(Callback<void(Result<std::optional<Committed>>)> done) {
    Restart failed{.failures = restart.failures + 1};
    for (const auto& read : reads) failed.certain.insert(read.first);
    Request request{.kind = kConfirm, .key = first_read, .timeout = options.timeout, .age = age};
    request.body =
        confirm_body(at_first(), failed.certain, options.runs_once ? 0 : failed.failures);
    sender.ask(std::move(request), [self = shared_from_this(), failed = std::move(failed),
                                    done = std::move(done)](Result<Reply> reply) mutable {
      self->release();
      if (!reply) return done(fail(std::move(reply.error())));
      if (reply->done) return done(Committed{.version = self->at_first()});
      self->next = std::move(failed);
      self->next.at = reply->version;
      done(std::nullopt);
    });
  }
  Timestamp at_first() const { return reads.begin()->second.at; }

  // Reads of several times are no snapshot: so they must still hold at the end.
  bool validates_reads() const {
    return options.isolation == Isolation::kSerializable || read_at_several_times ||
           is_single_partition();
  }

  bool is_validated(const Read& read) const { return validates_reads() || read.at == kLatest; }

  // attempt_body.cc
  using ReadList = std::vector<flatbuffers::Offset<txn::Read>>;
  using WriteList = std::vector<flatbuffers::Offset<txn::Write>>;
  static flatbuffers::Offset<txn::Read> put_read(flatbuffers::FlatBufferBuilder& builder,
                                                 const Range& range, const Read& read);
  void put_fences(flatbuffers::FlatBufferBuilder& builder, ReadList& list) const;
  void put_writes(flatbuffers::FlatBufferBuilder& builder, const std::string& key,
                  const Write& last, WriteList& list) const;
  // With an upload it has no reads and writes.
  std::string body(const CommitAs& how, const Upload* upload) const;
  CommitSize commit_size() const;
  CommitPieces pieces(CommitAs how, CommitSize total);
};

}  // namespace kahuna::txn
