// A partition's open transactions: their intents (pending writes of keys), and the records of those
// anchored here. The anchor is the first key that a transaction may write.
//
//   I1 a key has an intent from Prepare to Resolve, and no other write to it succeeds meanwhile. The
//      transaction commits, if at all, above the version that the intent's entry drew. So an intent
//      above its commit time stems from a Prepare that has arrived again after its resolution;
//   I2 a record names every key that its transaction writes, in any partition, or a range around
//      them. It is removed when all their intents are resolved;
//   I3 the first decision in the anchor's log is the outcome. It is recorded like any operation;
//   I4 all of this is in memory. The engine stores it for restarts and for other replicas;
//   I5 an operation that a record lists as pending has not run, however old it is. So a long
//      transaction outlasts the partition's memory of operations.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/record.h"
#include "runtime/error.h"
#include "runtime/hash.h"
#include "runtime/ids.h"

namespace kahuna::partition {

struct Command;
struct Query;
struct Descriptor;

// The first byte of a reply's body, and of rows.
enum class Verdict : uint8_t {
  kUndecided = 0,  // also for a transaction unknown to the anchor
  kCommitted = 1,
  kAborted = 2,
  kPrepared = 3,
  kConflict = 4,  // a key was written since; the rest of the body names it
  kTooMuch = 5,   // of a Commit: it depends on too many rows for one entry
  kBlocked = 6,   // an intent blocks; the rest of the body names its owner
};

// The part of a key that a write leaves unchanged.
enum class Keeps : uint8_t {
  kNothing = 0,
  kExpiry = 1,  // its lease, and its deadline unless the write has a time to live
  kValue = 2,   // only the expiry changes; an absent key stays absent
  kEnds = 3,    // of a page: the value is a patch (pages.h). An intent has the whole value
  // From kKeptFieldsLevel on:
  kDeadline = 4,  // as kExpiry, but below kKeptLeaseLevel the key leaves its lease
  kLease = 5,
  // From kLeasedWritesLevel on. It keeps nothing, and the write names a lease. An older node would
  // ignore that field, but it refuses this number.
  kNewLease = 6,
  // From kTakenNumbersLevel on. Of a sequence: the value is a count, also in an intent (SQ4 of format/sequence.h).
  kTaken = 7
};

// The fields of a live key after such a write, before its type and its time to live are set.
Fields kept_fields(Fields found, Keeps keeps);

// A further write of an intent's key, by a later unit of a shared commit.
struct LaterWrite {
  std::string value;
  bool deletes = false;
  uint64_t ttl_ms = 0;
  Keeps keeps = Keeps::kNothing;
  friend bool operator==(const LaterWrite&, const LaterWrite&) = default;
};

struct Intent {
  OperationId id;
  std::string anchor;  // a key
  Timestamp age;       // when the first attempt of its transaction began
  Timestamp version;   // that its entry drew
  LogTime since;
  bool deletes = false;
  uint64_t ttl_ms = 0;
  Keeps keeps = Keeps::kNothing;
  std::string value;
  bool flushable = false;
  std::vector<LaterWrite> later;
  std::string events;  // as in keys.Put
  uint64_t lease = 0;  // of its first write. The intent blocks the lease's drop of the key
  // Its commit time, once this replica has proposed its resolution; else 0. It is not stored, and no
  // command depends on it. Readers do (commands/committed_intents.h).
  Timestamp commit;
  uint32_t unsaved = 0;  // its place among those without a row, from 1
};

// Transactions are identified by client and sequence.
using TransactionName = std::pair<uint64_t, uint64_t>;
constexpr TransactionName name_of(const OperationId& id) {
  return {id.client, id.sequence};
}

struct TransactionRecord {
  OperationId id;
  std::string anchor;
  Timestamp age;
  LogTime since;
  std::vector<std::string> keys;
  Verdict verdict = Verdict::kUndecided;
  Timestamp commit;
  // Of a transaction in pieces, which has no `keys`:
  PositionRange extent;
  std::vector<TransactionName> pending;  // I5
};

// The most keys in a range that a transaction over several partitions may depend on.
inline constexpr size_t kCheckedRowsMax = 100'000;

// The revision in a reply to `decide`: the requesting run is the committed one. Two runs of one
// operation may request the same time.
inline constexpr Revision kThisRun{0};

class Transactions {
 public:
  using Intents = std::map<std::string, Intent, std::less<>>;  // by position
  using Records = std::map<TransactionName, TransactionRecord>;

  Transactions() = default;
  Transactions(Transactions&&) = default;
  Transactions& operator=(Transactions&&) = default;

  Result<> load(engine::Engine& engine, const Descriptor& descriptor);

  bool empty() const { return intents_.empty() && records_.empty(); }
  const Intents& intents() const { return intents_; }
  const Records& records() const { return records_; }
  size_t bytes() const { return bytes_; }  // of the intents, in memory
  bool is_pending(const TransactionName& operation) const;
  const Intent* find(std::string_view position) const;
  // The first intent in the range that blocks a read at `at`, except `own`'s. Empty end: no bound.
  const Intents::value_type* blocker_of(const PositionRange& range, Timestamp at,
                                        const TransactionName& own = {}) const;
  const TransactionRecord* record(const TransactionName& name) const;

  void lay(std::string position, Intent intent);
  // Only in the entry that has laid the intent.
  void add_write(const std::string& position, LaterWrite write) {
    intents_.at(position).later.push_back(std::move(write));
  }
  // Sets Intent::commit from the body of a valid `resolve`.
  void note_commits(std::string_view resolve);
  // Empty: that transaction has no intent there.
  Intents::node_type take(std::string_view position, const TransactionName& name);
  void put(TransactionRecord record);
  // The record must exist. `commit` 0: the transaction is aborted.
  void decide(const TransactionName& name, Timestamp commit, LogTime now);
  void forget(const TransactionName& name);
  void on_executed(const TransactionName& operation);

  // Adds the changes since the last call.
  void collect(engine::WriteBatch& batch);
  // After collect(): intents and records from that position on belong to another partition. Their rows stay.
  void end_at(const std::string& position);
  void digest(Hash128& hash) const;

 private:
  Intents intents_;
  Records records_;
  size_t bytes_ = 0;
  std::vector<Intents::value_type*> unsaved_;  // most intents end before they get a row
  std::set<std::string> stale_rows_;           // positions of saved intents that have ended
  std::set<TransactionName> with_pending_;     // records
  std::map<TransactionName, std::string> changed_records_;  // their rows
};

// Names the owner of an intent, for the body of a reply that the intent blocked.
std::string encode_intent_owner(std::string_view position, const Intent& intent);

// The body of a reply that names the key of a conflict. Only the first reply has it.
inline std::string conflict_body(std::string_view key) {
  return static_cast<char>(Verdict::kConflict) + std::string(key);
}
// Empty: the body names none.
inline std::string_view conflict_in(std::string_view body) {
  return body.starts_with(static_cast<char>(Verdict::kConflict)) ? body.substr(1) : "";
}
// The key at a position, or the first possible key of a range that begins there.
std::string first_key_at(std::string_view from);

// Whether all keys of a `commit` lie in that partition.
bool lies_in(const Descriptor& partition, std::string_view body);
// Whether the earlier reads that a `txn-read` names lie in that partition.
bool earlier_reads_lie_in(const Descriptor& partition, std::string_view body);
// Whether it writes nothing, whatever its conditions say.
bool only_reads(std::string_view body);
// The start of the first attempt of the transaction of a `commit` or `prepare`; 0: another command.
Timestamp age_of(const Command& command);
// Whether a valid command is a `prepare` with txn::Prepare::takes_time.
bool takes_time(const Command& command);
// For a `commit` or `prepare`: the keys that it may write, and their positions.
void each_key_written(const Command& command, const std::function<void(std::string_view)>& take);
std::vector<std::string> positions_written(const Command& command);
// The keys of a `txn-check`; nullopt: it also checks ranges.
std::optional<std::vector<std::string>> keys_checked(const Query& query);

}  // namespace kahuna::partition
