// Transactions that are under way in a partition: intents, which say what a key will hold, and records of
// those whose anchor lies here, the first key that they may write.
//
//   I1 an intent lies on a key from Prepare to Settle, and nobody else writes the key meanwhile. Its
//      transaction is committed above the version that its entry drew, if at all;
//   I2 a record names every key that its transaction writes, wherever that lies, and goes when all their
//      intents are settled;
//   I3 a transaction's fate is what the anchor's log says first. It is remembered like any operation;
//   I4 all of this is in memory. The engine has it for a restart, and for other replicas.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/position.h"
#include "runtime/error.h"
#include "runtime/hash.h"
#include "runtime/ids.h"

namespace kahuna::partition {

struct Command;
struct Query;
struct Descriptor;

// The only byte of a reply's body, and of rows.
enum class Verdict : uint8_t {
  kUndecided = 0,  // also of what the anchor does not know
  kCommitted = 1,
  kAborted = 2,
  kPrepared = 3,
  kConflict = 4,  // of a Prepare: somebody has written there since
  kTooMuch = 5,   // of a Commit: it rests on too many rows for one entry
  kInTheWay = 6,  // an intent is; the body's rest says whose
};

// What a write leaves as it was.
enum class Keeps : uint8_t {
  kNothing = 0,
  kExpiry = 1,
  kValue = 2  // only the expiry changes; a key that is not there stays so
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
};

struct TransactionRecord {
  OperationId id;
  std::string anchor;
  Timestamp age;
  LogTime since;
  std::vector<std::string> keys;
  Verdict verdict = Verdict::kUndecided;
  Timestamp commit;
};

// Keys in a range that a transaction rests on, at most, when it takes several partitions.
inline constexpr size_t kCheckedRowsMax = 100'000;

// The revision in a reply to `decide`: the run that asks is the committed one. Two runs of one operation may ask
// for the same time.
inline constexpr Revision kThisRun{0};

// Transactions are told apart by client and sequence.
using TransactionName = std::pair<uint64_t, uint64_t>;
constexpr TransactionName name_of(const OperationId& id) {
  return {id.client, id.sequence};
}

class Transactions {
 public:
  using Intents = std::map<std::string, Intent, std::less<>>;  // by position
  using Records = std::map<TransactionName, TransactionRecord>;

  Result<> load(engine::Engine& engine, const Descriptor& descriptor);

  bool empty() const { return intents_.empty() && records_.empty(); }
  const Intents& intents() const { return intents_; }
  const Records& records() const { return records_; }
  const Intent* find(std::string_view position) const;
  // The first in that range that a read at `at` must mind, but for those of `own`; end empty: no end.
  const Intents::value_type* in_the_way(const PositionRange& range, Timestamp at,
                                        const TransactionName& own = {}) const;
  const TransactionRecord* record(const TransactionName& name) const;

  void lay(const std::string& position, Intent intent);
  Intent take(const std::string& position);  // there is one
  void put(TransactionRecord record);
  void forget(const TransactionName& name);

  // Adds what has changed since the last call.
  void collect(engine::WriteBatch& batch);
  // After collect(): intents and records from that position on belong to another partition. Their rows stay.
  void end_at(const std::string& position);
  void digest(Hash128& hash) const;

 private:
  Intents intents_;
  Records records_;
  std::set<std::string> changed_intents_;                   // positions
  std::map<TransactionName, std::string> changed_records_;  // their rows
};

// In the body of a reply that was refused for that intent.
std::string whose(std::string_view position, const Intent& intent);

// Whether all that a `commit` concerns lies in that partition.
bool lies_in(const Descriptor& partition, std::string_view body);
// Whether the earlier reads that a `txn-read` names lie in that partition.
bool earlier_reads_lie_in(const Descriptor& partition, std::string_view body);
// Whether it writes nothing, whatever its conditions say.
bool only_reads(std::string_view body);
// When the first attempt began of a transaction that a `commit` or a `prepare` belongs to; 0: another command.
Timestamp age_of(const Command& command);
// Of such a command: whose locks it needs no more, and where it writes.
std::pair<uint64_t, uint64_t> session_of(const Command& command);  // client, session
std::vector<std::string> positions_written(const Command& command);
// Of a `txn-check`; nothing: it is about ranges, too.
std::optional<std::vector<std::string>> keys_checked(const Query& query);

// An intent or a record as a row's value; for tests and repairs.
bool is_intent_value(std::string_view value);
bool is_transaction_value(std::string_view value);

}  // namespace kahuna::partition
