#include "kahuna/txn/attempt.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kahuna/partition/identity.h"
#include "kahuna/partition/position.h"
#include "kahuna/partition/redis_keys.h"
#include "kahuna/txn/receipts.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/kinds_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::txn {
namespace {

constexpr uint8_t kRead = uint8_t(wire::RequestKind::Read),
                  kRange = uint8_t(wire::RequestKind::Range),
                  kCommit = uint8_t(wire::RequestKind::Commit),
                  kLock = uint8_t(wire::RequestKind::TxnLock),
                  kUnlock = uint8_t(wire::RequestKind::TxnUnlock),
                  kReadNear = uint8_t(wire::RequestKind::TxnRead),
                  kConfirm = uint8_t(wire::RequestKind::TxnConfirm),
                  kTimestamp = uint8_t(wire::RequestKind::Timestamp);
constexpr size_t kSinglePartitionReadsMax = 256;  // each names those before it
constexpr int64_t kAnyRevision = -2;
constexpr uint32_t kPageMax = 1000;
constexpr Duration kTimeoutMax = Duration::seconds(300);

uint64_t millis_of(std::optional<Duration> ttl) {
  return ttl ? static_cast<uint64_t>(std::max<int64_t>(ttl->nanos() / 1'000'000, 1)) : 0;
}
std::unexpected<Error> strange() {
  return fail(ErrorCode::kVersion, "the server's answer is not understood");
}
std::unexpected<Error> too_much(std::string_view verb, size_t limit, std::string_view of) {
  return fail(ErrorCode::kTooLarge, "the transaction " + std::string(verb) + " more than " +
                                        std::to_string(limit) + " " + std::string(of) +
                                        "; do it in parts");
}

std::unexpected<Error> conflict_error() {
  return fail(ErrorCode::kTimeout, "another transaction has changed what this one has read");
}

}  // namespace

struct Attempt::State : std::enable_shared_from_this<State> {
  using Range = std::pair<std::string, std::string>;  // positions; one alone: no end
  struct Read {
    Timestamp at;       // when it was read first
    Timestamp version;  // of a single key
    // Of a transaction in one bucket: the key's revision, -1 if there was none; or the sum of a range.
    int64_t revision = kAnyRevision;
    std::optional<uint64_t> sum;
    uint64_t identity = 0;  // as in txn::Read
  };
  struct Write {
    std::optional<std::string> value;  // none: deleted
    std::optional<Duration> ttl;
    uint8_t keeps = 0;  // partition::Keeps
  };
  Asks& asks;
  const TransactionOptions options;
  Timestamp age;
  Timestamp at;  // of the next reads; 0: a new time
  bool read_at_several_times = false;
  bool has_conflict = false;                   // it has seen that it cannot be committed
  bool expects = false;                        // a condition is checked at commit
  uint64_t session = 0;                        // of its locks
  std::vector<std::string> locked;             // keys inside its locks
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
  std::map<std::pair<std::string, uint64_t>, Revision> fences;  // by position and identity
  std::map<std::string, Write, std::less<>> writes;
  std::string anchor;  // the first key written
  size_t bytes = 0;    // written

  State(Asks& a, TransactionOptions o, Timestamp its_age, Restart its_restart)
      : asks(a),
        options(std::move(o)),
        age(its_age),
        at(its_restart.at),
        restart(std::move(its_restart)) {}
  // The reply is not awaited: an unreleased lock expires.
  void release() {
    for (const std::string& key : std::exchange(locked, {}))
      asks.ask(lock_request(kUnlock, key, partition::position_of(key), {}, {}),
               [](Result<Reply>) {});
    for (const auto& [range, key] : std::exchange(locked_ranges, {}))
      asks.ask(lock_request(kUnlock, key, range.first, range.second, {}), [](Result<Reply>) {});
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
      asks.ask({.kind = kTimestamp, .timeout = options.timeout},
               [self = shared_from_this(), key, from, to, how,
                done = std::move(done)](Result<Reply> now) mutable {
                 if (!now) return done(fail(std::move(now.error())));
                 if (!now->version) return done(strange());
                 self->assign_age(now->version);
                 self->lock(key, from, to, how, std::move(done));
               });
      return;
    }
    if (session == 0) session = asks.draw() | 1;
    // Some partitions of a range may grant the lock although the request fails.
    if (!to.empty()) locked_ranges.try_emplace({from, to}, key);
    asks.ask(lock_request(kLock, key, from, to, how),
             [self = shared_from_this(), key, done = std::move(done)](Result<Reply> reply) mutable {
               // Whatever became of the lock, the transaction has changed nothing.
               if (!reply && did_it_happen(reply.error().code) == Happened::kUnknown)
                 reply.error().code = ErrorCode::kUnavailable;
               if (!reply) return done(fail(std::move(reply.error())));
               if (!reply->done) {  // it does not wait
                 self->has_conflict = true;
                 return done(conflict_error());
               }
               self->locked.push_back(key);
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
    if (is_new || (first.version == read.version && is_same)) return {};
    has_conflict = true;
    return conflict_error();
  }
  // A write there depends on the first read of the key, perhaps in a range.
  Read read_of(const std::string& position) const {
    const auto read = reads.find({position, {}});
    if (read != reads.end()) return read->second;
    if (is_single_partition()) return {};
    Read first{.at = at};
    for (const auto& [range, its] : reads)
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
    request.age = age;
    request.timeout = options.timeout;
    has_snapshot = true;
    awaits_timestamp |= takes_time || MUTANT(every_read_claims_the_time);
    asks.ask(std::move(request),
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
    asks.ask(std::move(request), [pending = Pending{shared_from_this(), TimeClaim(this)},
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
    if (!age && now) age = Timestamp((now.value() & ~kTie) | (asks.draw() & kTie));
  }
  void begin(Timestamp now, uint64_t locks_before) {
    if (locks_before == locks_taken) at = now;  // otherwise it may be older than a lock
    assign_age(now);
    awaits_timestamp = false;
    for (Callback<void()>& each : std::exchange(waiting, {})) each();
  }

  bool holds(std::string_view key) const {
    return std::find(locked.begin(), locked.end(), key) != locked.end();
  }
  void look(const std::string& key, Callback<void(Result<Seen>)> done);

  void write(std::string_view key, Write write) {
    if (writes.empty()) anchor = key;
    if (const auto before = writes.find(key); before != writes.end())
      bytes -= key.size() + (before->second.value ? before->second.value->size() : 0);
    bytes += key.size() + (write.value ? write.value->size() : 0);
    writes.insert_or_assign(std::string(key), std::move(write));
  }

  bool is_single_partition() const { return !options.bucket.empty() || options.one_partition; }
  // A transaction in one bucket takes no keys of others.
  Result<> check_bucket(std::string_view key) const {
    if (options.bucket.empty() || partition::space_of(key) == options.bucket) return {};
    return fail(ErrorCode::kInvalid, "the transaction is about keys in the bucket '" +
                                         options.bucket + "' alone; '" + std::string(key) +
                                         "' is not there");
  }

  auto put_reads(flatbuffers::FlatBufferBuilder& builder, bool of_commit = false) const {
    std::vector<flatbuffers::Offset<txn::Read>> all;
    const bool only_expected = of_commit && !validates_reads();
    if (of_commit)
      for (const auto& [hold, newest] : fences)
        all.push_back(CreateRead(builder, bytes_in(builder, hold.first), 0, kLatest.value(),
                                 newest.value(), false, 0, hold.second));
    for (const auto& [range, read] : reads) {
      if (only_expected && read.at != kLatest) continue;
      const auto from = bytes_in(builder, range.first), to = bytes_in(builder, range.second);
      all.push_back(CreateRead(builder, from, to, read.at.value(), read.revision,
                               read.sum.has_value(), read.sum.value_or(0), read.identity));
    }
    return builder.CreateVector(all);
  }
  // Reads the newest value of a key, or nothing, and checks that all earlier reads still hold.
  void read_single_partition(const std::string& key, bool checks_only,
                             Callback<void(Result<Reply>)> done) {
    const bool names_earlier = checks_only || !options.checks_at_commit;
    if (reads.size() >= kSinglePartitionReadsMax && !checks_only && names_earlier)
      return done(fail(ErrorCode::kTooLarge,
                       "a transaction that keeps to one bucket reads it " +
                           std::to_string(kSinglePartitionReadsMax) +
                           " times at most; without naming a bucket it may read more"));
    Request request{.kind = kReadNear, .key = key, .timeout = options.timeout, .age = age};
    request.body = make_body([&](auto& builder) {
      return CreateNear(builder, names_earlier ? put_reads(builder) : 0, checks_only);
    });
    request.limit = checks_only ? 1 : 0;  // its leader confirms that it leads
    asks.ask(std::move(request),
             [self = shared_from_this(), done = std::move(done)](Result<Reply> reply) mutable {
               if (!reply || reply->body.empty()) return done(std::move(reply));
               const auto checked = Body<Checked>::read(reply->body);
               if (!checked) return done(strange());
               if ((*checked)->holds()) return done(std::move(reply));
               self->has_conflict = true;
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
    asks.ask(std::move(request), [self = shared_from_this(), failed = std::move(failed),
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

  std::string body(const CommitAs& how) const {
    return make_body([&, this](auto& builder) {
      flatbuffers::Offset<flatbuffers::Vector<flatbuffers::Offset<txn::Read>>> its_reads;
      if (validates_reads() || expects) its_reads = put_reads(builder, /*of_commit=*/true);
      std::vector<flatbuffers::Offset<txn::Write>> all_writes;
      for (const auto& [key, write] : writes) {
        const auto name = bytes_in(builder, key);
        const auto value = write.value ? bytes_in(builder, *write.value) : 0;
        const Read since = read_of(partition::position_of(key));
        all_writes.push_back(CreateWrite(builder, name, value, !write.value, millis_of(write.ttl),
                                         since.at.value(), since.revision, write.keeps,
                                         options.from_redis, since.identity));
      }
      const auto its_writes = builder.CreateVector(all_writes);
      const auto receipts = put_receipts(builder, how.receipts);
      return CreateTransaction(builder, age.value(), its_reads, its_writes, 0, 0, 0, session,
                               bytes_in(builder, how.note), how.records_outcome, receipts);
    });
  }
};

Attempt::Attempt(Asks& asks, TransactionOptions options, Timestamp age, Restart restart)
    : state_(std::make_shared<State>(asks, std::move(options), age, std::move(restart))) {}
Attempt::~Attempt() = default;
Attempt::Attempt(Attempt&&) noexcept = default;

Timestamp Attempt::age() const {
  return state_->age;
}
const Restart& Attempt::restart() const {
  return state_->next;
}
void Attempt::give_up() {
  state_->release();
}
bool Attempt::is_overtaken() const {
  return state_->has_conflict;
}

void Attempt::look(std::string_view key, Callback<void(Result<Seen>)> done) {
  State& state = *state_;
  if (auto sound = state.check_bucket(key); !sound) return done(fail(std::move(sound.error())));
  if (state.reads.size() >= state.options.keys_max)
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
  auto on_reply = [self = shared_from_this(), key,
                   done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    Read read{reply->at, reply->version};
    uint64_t ttl_ms = 0;
    bool from_redis = false;
    if (self->is_single_partition()) {
      read = {.at = kLatest,
              .revision = reply->done ? reply->revision.value() : -1,
              .identity = reply->done ? partition::identity_of(reply->version)
                                      : partition::identity_of_absent(reply->revision)};
      if (const auto checked = Body<Checked>::read(reply->body)) {
        ttl_ms = (*checked)->ttl_ms();
        if (ttl_ms > 0) read.identity = (*checked)->identity();
        from_redis = (*checked)->from_redis();
      }
    } else if (const auto details = Body<keys::Details>::read(reply->body)) {
      ttl_ms = (*details)->ttl_ms();
      from_redis = (*details)->type() == partition::kRedisType;
    }
    if (auto noted = self->note({partition::position_of(key), {}}, read, reply->uncertain); !noted)
      return done(fail(std::move(noted.error())));
    done(Seen{.exists = reply->done,
              .value = {.value = std::move(reply->value),
                        .revision = reply->revision,
                        .stamp = reply->stamp,
                        .version = reply->version},
              .ttl = Duration::millis(static_cast<int64_t>(ttl_ms)),
              .from_redis = from_redis});
  };
  if (is_single_partition()) return read_single_partition(key, false, std::move(on_reply));
  Request request{.kind = kRead, .key = key};
  request.body = make_body([](auto& builder) { return keys::CreateRead(builder); });
  ask(std::move(request), std::move(on_reply));
}

// --- scans ---

namespace {

struct Scan {
  std::string bucket;
  Attempt::ScanOptions options;
  std::string cursor;
  std::map<std::string, Item> found;
  Timestamp at;  // of its first page; the others are read at the same time
  size_t bytes = 0;
  bool uncertain = false;
  Callback<void(Result<std::vector<Item>>)> done;

  bool covers(const std::string& key) const {
    const std::string prefix = bucket + "/";
    return key.starts_with(prefix) && key.find('/', prefix.size()) == std::string::npos &&
           key >= options.from && (options.to.empty() || key < options.to);
  }
};

}  // namespace

void Attempt::scan(std::string_view bucket, ScanOptions options,
                   Callback<void(Result<std::vector<Item>>)> done) {
  if (bucket.ends_with('/') && !options.is_exact)
    done = [state = state_, options, shorter = std::string(bucket.substr(0, bucket.size() - 1)),
            done = std::move(done)](Result<std::vector<Item>> items) mutable {
      if (!items || !items->empty()) return done(std::move(items));
      Attempt(std::move(state)).scan(shorter, std::move(options), std::move(done));
    };
  auto scan = std::make_shared<Scan>(
      Scan{.bucket = std::string(bucket), .options = std::move(options), .done = std::move(done)});
  // Own deletions take their place in a page.
  size_t wanted = scan->options.limit;
  if (wanted > 0)
    for (const auto& [key, write] : state_->writes) wanted += scan->covers(key) ? 1 : 0;
  struct Next {
    static void page(const std::shared_ptr<State>& state, const std::shared_ptr<Scan>& scan,
                     size_t wanted) {
      const size_t left = wanted > 0 ? wanted - scan->found.size() : kPageMax;
      const size_t most = FAULT_POINT(transaction_page_is_short) ? 2 : kPageMax;
      Request request{.kind = kRange,
                      .key = scan->bucket,
                      .of_a_bucket = true,
                      .cursor = scan->cursor,
                      .limit = static_cast<uint32_t>(std::min(left, most))};
      request.body = make_body([&](auto& builder) {
        const auto from = bytes_in(builder, scan->options.from),
                   to = bytes_in(builder, scan->options.to);
        return keys::CreateRange(builder, from, to, false, scan->options.only_keys ? 1 : 0, 0, 0,
                                 /*in_transaction=*/true);
      });
      auto on_reply = [state, scan, wanted](Result<Reply> reply) {
        if (!reply) return scan->done(fail(std::move(reply.error())));
        for (Item& item : reply->page.items) {
          std::string key = item.key;
          scan->bytes += key.size() + item.value.value.size();
          scan->found.emplace(std::move(key), std::move(item));
        }
        if (scan->options.bytes > 0 && scan->bytes > scan->options.bytes)
          return scan->done(
              fail(ErrorCode::kTooLarge, "the bucket '" + scan->bucket + "' has more than " +
                                             std::to_string(scan->options.bytes >> 20) + " MiB"));
        scan->cursor = reply->page.cursor;
        if (!scan->at) scan->at = reply->at;
        scan->uncertain |= reply->uncertain;
        if (state->first_read.empty()) state->first_read = scan->bucket + "/";
        if (scan->cursor.empty() || (wanted > 0 && scan->found.size() >= wanted))
          return finish(state, scan);
        page(state, scan, wanted);
      };
      if (!state->is_single_partition()) return state->ask(std::move(request), std::move(on_reply));
      request.timeout = state->options.timeout;
      state->asks.ask(std::move(request), std::move(on_reply));
    }
    static void finish(const std::shared_ptr<State>& its_state,
                       const std::shared_ptr<Scan>& its_scan) {
      State& state = *its_state;
      Scan& scan = *its_scan;
      const auto position = [&](const std::string& key) {
        return partition::position_in(scan.bucket, key);
      };
      State::Range range{
          position(scan.options.from.empty() ? scan.bucket + "/" : scan.options.from),
          position(scan.options.to.empty() ? scan.bucket + "0" : scan.options.to)};
      // Keys after the last one that was seen do not matter to it.
      const bool whole = scan.cursor.empty();
      const std::string last = scan.cursor;
      if (!whole) range.second = position(last) + std::string("\0\2", 2);
      State::Read read{scan.at, {}};
      if (state.is_single_partition()) {
        // A partition below kIdentityLevel sends none.
        const bool has_identities = std::ranges::all_of(
            scan.found, [](const auto& each) { return each.second.identity != 0; });
        uint64_t sum = 0;
        for (const auto& [key, item] : scan.found)
          sum = partition::add_to_sum(sum, key, item.value.revision.value(),
                                      has_identities ? item.identity : 0);
        read = {kLatest, {}, kAnyRevision, sum, has_identities ? 1U : 0U};
      }
      if (range.first < range.second)
        if (auto noted = state.note(std::move(range), read, scan.uncertain); !noted)
          return scan.done(fail(std::move(noted.error())));
      for (const auto& [key, write] : state.writes) {
        if (!scan.covers(key) || (!whole && key > last)) continue;
        scan.found.erase(key);
        if (write.value) scan.found.emplace(key, Item{key, {.value = *write.value}});
      }
      std::vector<Item> items;
      for (auto& [key, item] : scan.found) {
        if (scan.options.limit > 0 && items.size() == scan.options.limit) break;
        items.push_back(std::move(item));
      }
      if (!state.is_single_partition()) return scan.done(std::move(items));
      // Its pages may be of several times, and what was read before of another.
      state.read_single_partition(
          scan.bucket + "/", true, [its_state, its_scan, items](Result<Reply> reply) {
            // With checks_at_commit only the limits of a check count here.
            if (its_state->options.checks_at_commit &&
                std::exchange(its_state->has_conflict, false))
              return its_scan->done(items);
            reply ? its_scan->done(items) : its_scan->done(fail(std::move(reply.error())));
          });
    }
  };
  if (auto sound = state_->check_bucket(scan->bucket + "/"); !sound)
    return scan->done(fail(std::move(sound.error())));
  if (state_->reads.size() >= state_->options.keys_max)
    return scan->done(too_much("reads", state_->options.keys_max, "keys and ranges"));
  Next::page(state_, scan, wanted);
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
void Attempt::remove(std::string_view key) {
  state_->write(key, {});
}

ReadSet Attempt::read_set() const {
  ReadSet set{state_->at, state_->is_uncertain, state_->first_read, {}, state_->restart.certain};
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
  for (const State::Range& range : reads.ranges) state_->reads[range] = {.at = reads.at};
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

// As partition/fence.h describes it.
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
  const bool only_reads =
      state.writes.empty() && !how.records_outcome && !state.expects && !how.takes_place;
  // Its reads were not confirmed while it might still write.
  if (only_reads && state.is_single_partition() && !state.reads.empty())
    return state.read_single_partition(
        state.first_read, true,
        [its = state_, done = std::move(done)](Result<Reply> reply) mutable {
          if (reply) return done(Committed{.version = reply->version});
          if (its->has_conflict) return done(std::nullopt);
          done(fail(std::move(reply.error())));
        });
  if (only_reads && !checked && state.needs_confirmation()) return state.confirm(std::move(done));
  if (only_reads && (!checked || MUTANT(reads_of_several_times))) {
    state.release();
    return done(Committed{.version = state.at});
  }
  if (state.writes.size() > state.options.keys_max)
    return done(too_much("writes", state.options.keys_max, "keys"));
  if (state.bytes > state.options.bytes_max)
    return done(too_much("writes", state.options.bytes_max, "bytes"));
  Request request{.kind = kCommit,
                  .writes = true,
                  .key = !how.anchor.empty()    ? how.anchor
                         : state.writes.empty() ? state.first_read
                                                : state.anchor,
                  .body = state.body(how),
                  .timeout = state.options.timeout};
  state.asks.ask(std::move(request), [its = state_,
                                      done = std::move(done)](Result<Reply> reply) mutable {
    // The commit released the locks where it wrote.
    if (reply && reply->done)
      std::erase_if(its->locked, [&](const std::string& key) { return its->writes.contains(key); });
    its->release();
    if (!reply) return done(fail(std::move(reply.error())));
    if (!reply->done) return done(std::nullopt);
    done(Committed{
        .version = reply->version, .replayed = reply->replayed, .note = std::move(reply->body)});
  });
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
Result<std::optional<Committed>> Attempt::commit(Suspend s, CommitAs how) {
  return await<Result<std::optional<Committed>>>(
      s, [&](auto done) { commit(std::move(how), std::move(done)); });
}

}  // namespace kahuna::txn
