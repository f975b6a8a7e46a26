// One attempt at a transaction. Its owner is the C++ client (kahuna/client/transactions.h lists the
// guarantees), or a node that runs a script.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/txn/attachment.h"
#include "kahuna/txn/limits.h"
#include "kahuna/txn/request_sender.h"
#include "runtime/fiber.h"

namespace kahuna::txn {

enum class Isolation : uint8_t { kSerializable, kSnapshot };

enum class LockMode : uint8_t { kShared, kExclusive };

struct TransactionOptions {
  Isolation isolation = Isolation::kSerializable;
  // All its keys lie directly in this bucket. Then it needs no timestamp, and is faster, unless the
  // bucket is split. Ephemeral keys need it. Not with locks.
  std::string bucket;
  // The caller knows that all its keys lie in one partition: likewise, without naming a bucket.
  bool one_partition = false;
  // get() locks each key before it reads it, so other transactions wait instead of restarting. The
  // transaction is then always serializable.
  bool locks = false;
  Duration timeout = Duration::seconds(5);  // of all attempts together; 300 seconds at most
  // Beyond these a write or a commit ends with kTooLarge. Servers have limits of their own.
  size_t keys_max = kKeysMax;    // written, and as many reads
  size_t bytes_max = kBytesMax;  // of keys and values written
  int priority = 0;              // accepted for compatibility; it has no effect
  // In one bucket or partition: a read does not check the earlier ones, so only commit() finds a conflict.
  bool checks_at_commit = false;
  // No attempt follows at once, so a failed commit requests no timestamp for its Restart.
  bool runs_once = false;
  bool flushable = false;  // its writes mark their keys (partition/format/hidden_keys.h)
  // A loop of attempts sets these two. It calls claim() after a conflict, and give_up() at the end.
  bool restarts = false;
  bool queues = false;  // reads take the automatic locks of contended keys
  // It takes no lock, and so delays no writer. A write makes its commit fail with kInvalid.
  bool read_only = false;
  // With one_partition and checks_at_commit: another attempt will include() this one, so its keys
  // may lie in any partitions.
  bool is_included = false;
};

struct Committed {
  Timestamp version;      // of its writes; if read-only, of its reads (0: in a bucket)
  bool replayed = false;  // a reply was lost on the way
  std::string note;       // CommitAs
};

struct CommitSize;  // upload.h

// For a transaction that another node may rerun with different writes (node/scripting/scripts.h).
struct CommitAs {
  std::string anchor;  // the same each time; empty: the first key written
  std::string note;    // returned in Committed; an earlier run's, if that one committed
  // Its outcome is recorded even if it writes nothing.
  bool records_outcome = false;
  // For a read-only transaction in a bucket or partition: confirms that its reads held at one time
  // of the cluster's clock, which orders it among all transactions.
  bool takes_place = false;
  std::vector<Receipt> receipts = {};  // needs an anchor, and a write or records_outcome
  bool in_pieces = false;  // even a small one, so that no later write shares its version
};

// Automatic locks (docs/internals/transactions.md), by positions. A single key has no end.
struct ClaimState {
  bool exclusive = false, held = false;
};
using ClaimSet = std::map<std::pair<std::string, std::string>, ClaimState>;

// The state that an attempt passes to the next one. The first three fields are for a read-only attempt that was not
// confirmed (kahuna/node/transactions/read_confirmation.h).
struct Restart {
  uint32_t failures = 0;
  Timestamp at;  // 0: the next attempt requests such a timestamp before its first read
  std::set<std::pair<std::string, std::string>> certain;  // reads that need no confirmation at `at`
  ClaimSet claims;
  std::string conflict;        // the key of the last conflict, if it is known
  bool is_reserved = false;    // the leaders keep its keys, so it needs no claims
  bool has_no_writes = false;  // no attempt has written yet, so its claims are short
  // The snapshot of the first attempt with a listing. Later ones ignore keys that fell due since.
  Timestamp listed_at = {};
  int due_rounds = 0;  // attempts whose listing has shown a due key
};

// The reads of an attempt without locks or a bucket. With them another Attempt continues it, such as on another node.
struct ReadSet {
  Timestamp at;  // of all of them
  bool is_uncertain = false;
  std::string first_key;
  std::set<std::pair<std::string, std::string>> ranges,
      certain;  // positions; `certain` as in Restart
  ClaimSet claims;
  bool has_claimed = false;
};

// One attempt at a transaction: its reads and its buffered writes.
class Attempt {
 public:
  // `age`: that of the first attempt. `sender` outlives it, or receives no further call.
  Attempt(RequestSender& sender, TransactionOptions options, Timestamp age = {},
          Restart restart = {});
  ~Attempt();
  Attempt(Attempt&&) noexcept;

  // Before any read: takes the locks of Restart::claims, and returns the keys where it has met other
  // transactions. After an error it holds none. It may still run then, unless is_overtaken().
  using ContendedKeys = std::vector<std::string>;
  void claim(Callback<void(Result<ContendedKeys>)> done);
  // Keeps its explicit locks, its reservation, and the claims of a transaction that has written,
  // through a long attempt.
  void renew_claims();
  void renew_explicit_locks();

  // The stored state of a key, ignoring this attempt's writes.
  struct Seen {
    bool exists = false;
    Value value;        // a deleted key has a revision too
    Duration ttl = {};  // remaining; zero: it does not expire
    bool flushable = false;
    std::string details;      // keys::Details, from a snapshot
    uint64_t lease = 0;       // 0: none
    bool is_expired = false;  // the key is absent, and no condition holds for its revision
  };
  void look(std::string_view key, Callback<void(Result<Seen>)> done);
  // For a key that this attempt has written, `done` runs inside the call.
  void get(std::string_view key, Callback<void(Result<std::optional<Value>>)> done);
  struct ScanOptions {
    std::string from, to;    // keys of the bucket, [from, to); empty: no bound
    size_t limit = 0;        // 0: all
    size_t bytes = 0;        // of keys and values; more are kTooLarge. 0: no limit
    bool is_exact = false;   // the bucket "a/" never means "a"
    bool only_keys = false;  // stored values are left out
  };
  // Keys directly inside `bucket`, ascending. The bucket "a/" means "a", unless it has keys such as "a//1".
  void scan(std::string_view bucket, ScanOptions options,
            Callback<void(Result<std::vector<Item>>)> done);
  // Adds to the key's integer, or to 0, and returns the sum. The key keeps its expiry.
  void add(std::string_view key, int64_t amount, Callback<void(Result<int64_t>)> done);
  // Takes a number. That of a gapless sequence commits or aborts with the transaction. kNotFound: there is no such sequence.
  void next(std::string_view sequence, Callback<void(Result<int64_t>)> done);
  // The same for a caller that counts the numbers: it has `earlier` ones, and passes all to take_numbers().
  struct Number {
    int64_t value = 0;
    bool needs_commit = false;
  };
  void peek_number(std::string_view sequence, uint64_t earlier,
                   Callback<void(Result<Number>)> done);
  // Makes writers and other lock requests wait; a shared lock blocks only writers and exclusive
  // locks. An older transaction takes the locks of younger ones, and never waits for them. Later
  // reads are as new as the lock, so CTX1 of client/transactions.h holds from one lock to the next.
  void lock(std::string_view key, LockMode how, Callback<void(Result<>)> done);
  // Keys of the bucket, [from, to); empty: no bound.
  void lock_bucket(std::string_view bucket, std::string_view from, std::string_view to,
                   LockMode how, Callback<void(Result<>)> done);

  // The caller has taken a lock itself, as that session (schemas/txn.fbs). Later reads are as new
  // as the lock. The session's locks do not block commit(), and the caller releases them.
  void took_lock(uint64_t session);

  // Nothing is sent before commit(). The last write of a key wins.
  // A `ttl` of zero means none, as in Seen and Item.
  void put(std::string_view key, std::string_view value, std::optional<Duration> ttl = {});
  void remove(std::string_view key);
  // Keeps the key's expiry. replace() and extend() discard earlier writes of the key, and get()
  // does not reflect them correctly.
  void replace(std::string_view key, std::string_view value);
  // Keeps the key's time to live and its lease, or those of this attempt's earlier put.
  void put_keeping_ttl(std::string_view key, std::string_view value);
  void put_keeping_lease(std::string_view key, std::string_view value, std::optional<Duration> ttl);
  // The key ends with that lease. A lease that has ended since the attachment is a conflict. It
  // must be the key's first write that keep_writes() keeps.
  void put_under_lease(std::string_view key, std::string_view value, Attachment attachment);
  // Only its expiry changes; none: it does not expire.
  void extend(std::string_view key, std::optional<Duration> ttl);
  // Changes a page of a collection (partition/state/pages.h).
  void patch(std::string_view page, std::string patch);
  // The commit takes so many more numbers of a sequence, whose record look() has read (SQ4 of
  // partition/format/sequence.h). `key` is that of the record.
  void take_numbers(std::string_view key, uint64_t count);
  // Sets the `events` (schemas/keys.fbs) of a key that it has written.
  void set_events(std::string_view key, std::string events);

  // The writes so far keep revisions of their own if their keys are written again.
  void keep_writes();
  bool writes(std::string_view key) const;

  // Its commit also validates the reads of an attempt over ephemeral keys, and carries its writes.
  // That attempt has one_partition, and never commits. No key that it reads may be newer than
  // `as_of`. Needs level 12, and an anchor if either attempt writes.
  void include(const Attempt& ephemeral, Timestamp as_of = kLatest);

  ReadSet read_set() const;
  // The time of its reads; 0: it has none.
  Timestamp snapshot() const;
  // Takes over the reads and automatic locks of another attempt. For reads of several times, call
  // it for each time, the oldest last, and then took_lock().
  void adopt(const ReadSet& reads);

  // Its writes only shorten collections, or move their elements. So a full disk takes its commit.
  void mark_as_draining();
  // Its writes are those of an importer (partition/format/held_keys.h).
  void set_import_epoch(uint64_t epoch);

  // The commit succeeds only if the key or lock `name` still has that revision.
  void expect(std::string_view name, Revision revision);
  // The commit succeeds only while the lock has a holder with that token. After a failed commit,
  // find_hold() of fence.h shows whether the hold has ended.
  void require(std::string_view lock, Revision token);

  // nullopt: another transaction changed a key that this one read or writes. Start a new attempt
  // with age() and restart(). This attempt cannot be used afterwards.
  void commit(Callback<void(Result<std::optional<Committed>>)> done) {
    commit({}, std::move(done));
  }
  void commit(CommitAs how, Callback<void(Result<std::optional<Committed>>)> done);
  // Ends it in place of commit(), and discards its writes. True: its reads have held at one instant.
  // False: a conflict, as after commit(). An error means that they may not have. Call give_up() afterwards,
  // unless another attempt follows.
  void check_reads(Callback<void(Result<bool>)> done);
  // Releases its locks, which otherwise expire after 15 seconds. Optional without locks.
  void give_up();
  // The same, but leaves its automatic locks to the claim() of the next attempt.
  void unlock();
  Timestamp age() const;
  // The time that its size adds to the transaction's timeout.
  Duration extra_time() const;
  CommitSize commit_size() const;  // without its notes
  // For the next attempt. With it, other transactions cannot starve this one.
  const Restart& restart() const;
  // A read has shown that it cannot be committed any more.
  bool is_overtaken() const;
  // A lock has refused its commit, which did not wait.
  bool has_met_a_lock() const;
  bool has_open_requests() const { return state_.use_count() > 1; }

  // --- in a fiber ---
  Result<std::optional<Value>> get(Suspend s, std::string_view key);
  Result<std::vector<Item>> scan(Suspend s, std::string_view bucket, ScanOptions options);
  Result<std::vector<Item>> scan(Suspend s, std::string_view bucket) { return scan(s, bucket, {}); }
  Result<> lock(Suspend s, std::string_view key, LockMode how = LockMode::kExclusive);
  Result<> lock_bucket(Suspend s, std::string_view bucket, std::string_view from,
                       std::string_view to, LockMode how = LockMode::kExclusive);
  Result<int64_t> add(Suspend s, std::string_view key, int64_t amount);
  Result<int64_t> next(Suspend s, std::string_view sequence);
  Result<Seen> look(Suspend s, std::string_view key);
  // These two read the names with a prefix, in all partitions, and the commit validates that the same
  // names exist. They ignore the attempt's writes, and return a keys::Listing. They need a snapshot,
  // kListingReadsLevel, and a sender that is a node.
  struct ListOptions {
    std::string prefix, from;
    uint32_t limit = 0;
    bool names_only = false, of_redis = false;  // as in keys::List
  };
  Result<std::string> list(Suspend s, const ListOptions& options);
  // Counts all keys. The caller uses only the numbers of these prefixes.
  Result<std::string> count(Suspend s, const std::vector<std::string>& prefixes);
  // Reads so many of them at once.
  Result<std::vector<Seen>> look_all(Suspend s, const std::vector<std::string_view>& keys,
                                     size_t at_once = 256);
  Result<std::optional<Committed>> commit(Suspend s, CommitAs how);
  Result<std::optional<Committed>> commit(Suspend s) { return commit(s, {}); }

 private:
  struct State;
  explicit Attempt(std::shared_ptr<State> state) : state_(std::move(state)) {}
  std::shared_ptr<State> state_;
};

}  // namespace kahuna::txn
