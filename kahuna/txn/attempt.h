// One attempt at a transaction, which whoever begins it holds: the C++ client
// (kahuna/client/transactions.h says what it promises), or a node that runs a script.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/txn/asks.h"
#include "runtime/fiber.h"

namespace kahuna::txn {

enum class Isolation : uint8_t { kSerializable, kSnapshot };

enum class LockMode : uint8_t { kShared, kExclusive };

struct TransactionOptions {
  Isolation isolation = Isolation::kSerializable;
  // All its keys lie directly in this bucket. Then it asks the cluster's clock nothing, and is faster, unless the
  // bucket is split. Ephemeral keys need it. Not with locks.
  std::string bucket;
  // All its keys lie in one partition, as the caller knows: likewise, and a bucket need not be named.
  bool one_partition = false;
  // Each key that get() reads is locked first: others who want it wait, and do not begin anew. Then it is
  // serializable in any case.
  bool locks = false;
  Duration timeout = Duration::seconds(5);  // of all attempts together; 300 seconds at most
  // Beyond these a write or a commit ends with kTooLarge. Servers have limits of their own.
  size_t keys_max = 4096;              // written, and as many reads
  size_t bytes_max = size_t{2} << 20;  // of keys and values written
  int priority = 0;                    // accepted for programs that name one; it changes nothing
  // In one bucket or partition: a read does not check the earlier ones, so only commit() finds a conflict.
  bool checks_at_commit = false;
  // No attempt follows at once, so a failed commit requests no timestamp for its Restart.
  bool runs_once = false;
};

struct Committed {
  Timestamp
      version;  // of all that it wrote; of one that wrote nothing, the time at which it read (0: in a bucket)
  bool replayed = false;  // an answer was lost on the way
  std::string note;       // CommitAs
};

// How to commit a transaction that another node may carry out again, and then write other keys (node/scripts.h).
struct CommitAs {
  std::string anchor;  // the same each time; empty: the first key written
  std::string note;    // told by Committed, also of an earlier one that has taken its place
  // Its end is remembered although it writes nothing.
  bool is_last_word = false;
  // Of one in a bucket or partition that has written nothing: what it has read was there at one time of the
  // cluster's clock, so that it has a place among all transactions.
  bool takes_place = false;
};

// The state that an unconfirmed read-only attempt passes to the next one (kahuna/node/transactions/read_confirmation.h).
struct Restart {
  uint32_t failures = 0;
  Timestamp at;  // 0: the next attempt requests such a timestamp before its first read
  std::set<std::pair<std::string, std::string>> certain;  // reads that need no confirmation at `at`
};

// One attempt at a transaction: what it has read, and what it is to write.
class Attempt {
 public:
  // `age`: that of the first attempt. `asks` outlives it, or is told nothing more.
  Attempt(Asks& asks, TransactionOptions options, Timestamp age = {}, Restart restart = {});
  ~Attempt();
  Attempt(Attempt&&) noexcept;

  // What lies under a key, whatever this attempt has written there.
  struct Seen {
    bool exists = false;
    Value value;        // its revision is told of a deleted key, too
    Duration ttl = {};  // what is left of it; zero: it does not expire
  };
  void look(std::string_view key, Callback<void(Result<Seen>)> done);
  // A key that it has written itself is answered at once, inside the call.
  void get(std::string_view key, Callback<void(Result<std::optional<Value>>)> done);
  struct ScanOptions {
    std::string from, to;   // keys of the bucket, [from, to); empty: no bound
    size_t limit = 0;       // 0: all
    size_t bytes = 0;       // of keys and values; more are kTooLarge. 0: whatever there is
    bool is_exact = false;  // the bucket "a/" never means "a"
  };
  // Keys directly inside `bucket`, ascending. The bucket "a/" means "a", unless it has keys such as "a//1".
  void scan(std::string_view bucket, ScanOptions options,
            Callback<void(Result<std::vector<Item>>)> done);
  // Others wait who want to write there, or to lock it: for a shared lock only writers and exclusive ones.
  // Older transactions take locks from younger ones, and wait for none of them. Later reads are as
  // new as the lock, so T1 holds from one lock to the next.
  void lock(std::string_view key, LockMode how, Callback<void(Result<>)> done);
  // Keys of the bucket, [from, to); empty: no bound.
  void lock_bucket(std::string_view bucket, std::string_view from, std::string_view to,
                   LockMode how, Callback<void(Result<>)> done);

  // Its holder has taken a lock itself, as that session (schemas/txn.fbs). Later reads are as new as the lock, and
  // commit() passes the locks of that session, which its holder puts down.
  void took_lock(uint64_t session);

  // Nothing is sent before commit(). The last word on a key counts.
  void put(std::string_view key, std::string_view value, std::optional<Duration> ttl = {});
  void remove(std::string_view key);
  // Its expiry stays as it is. These two take the place of earlier writes of the key, and get() does not see
  // them right.
  void replace(std::string_view key, std::string_view value);
  // Only its expiry changes; none: it does not expire.
  void extend(std::string_view key, std::optional<Duration> ttl);

  // It is not committed unless the key or lock `name` has that revision still.
  void expect(std::string_view name, Revision revision);

  // Nothing in the answer: somebody else has changed what it read or writes; begin anew, with age() and restart().
  // Afterwards it may not be used further.
  void commit(Callback<void(Result<std::optional<Committed>>)> done) {
    commit({}, std::move(done));
  }
  void commit(CommitAs how, Callback<void(Result<std::optional<Committed>>)> done);
  // Puts down its locks, which end after 15 seconds otherwise. One without locks may just be let go.
  void give_up();
  Timestamp age() const;
  // For the next attempt. With it, writers cannot starve a transaction that only reads.
  const Restart& restart() const;
  // A read has shown that it cannot be committed any more.
  bool is_overtaken() const;

  // --- in a fiber ---
  Result<std::optional<Value>> get(Suspend s, std::string_view key);
  Result<std::vector<Item>> scan(Suspend s, std::string_view bucket, ScanOptions options);
  Result<std::vector<Item>> scan(Suspend s, std::string_view bucket) { return scan(s, bucket, {}); }
  Result<> lock(Suspend s, std::string_view key, LockMode how = LockMode::kExclusive);
  Result<> lock_bucket(Suspend s, std::string_view bucket, std::string_view from,
                       std::string_view to, LockMode how = LockMode::kExclusive);
  Result<Seen> look(Suspend s, std::string_view key);
  Result<std::optional<Committed>> commit(Suspend s, CommitAs how);
  Result<std::optional<Committed>> commit(Suspend s) { return commit(s, {}); }

 private:
  struct State;
  explicit Attempt(std::shared_ptr<State> state) : state_(std::move(state)) {}
  std::shared_ptr<State> state_;
};

}  // namespace kahuna::txn
