// The API of Kahuna for .NET, this product's predecessor, as plain values. The REST and gRPC
// frontends translate their messages into these values and back. The enums have its numbers.
//
//   OP1 every operation returns by a deadline, and waits out leader changes until then;
//   OP2 Type::kRetry means that the operation provably had no effect;
//   OP3 conflicts are reported at once, and a session's locks are free before its last reply.
//
// Operations run in a fiber on the request's loop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/placement/survey.h"
#include "runtime/fiber.h"

namespace kahuna::node {
class Caller;
class FrontendApi;
struct NodeStatus;
}  // namespace kahuna::node

namespace kahuna::gateway::http {
class Admission;
}

namespace kahuna::gateway::compat {

enum class Type : uint8_t {
  kSet = 0,
  kNotSet = 1,
  kExtended = 2,
  kGot = 3,
  kDeleted = 4,
  kLocked = 5,
  kUnlocked = 6,
  kCommitted = 8,
  kRolledBack = 9,
  kExists = 10,
  kErrored = 99,
  kInvalidInput = 100,
  kRetry = 101,
  kAborted = 102,
  kDoesNotExist = 103,
  kAlreadyLocked = 104,
  kWatchOnEphemeral = 109,
  kHistoryHoldLimit = 110,
  kWatchLimit = 111
};
enum class LockType : uint8_t {
  kLocked = 0,
  kBusy = 1,
  kExtended = 2,
  kUnlocked = 3,
  kGot = 4,
  kErrored = 99,
  kInvalidInput = 100,
  kRetry = 101,
  kDoesNotExist = 102,
  kInvalidOwner = 103,
  kAborted = 104
};
enum class SequenceType : uint8_t {
  kSuccess = 0,
  kNotFound = 1,
  kAlreadyExists = 2,
  kInvalidInput = 3,
  kMaxValueExceeded = 4,
  kRetry = 5,
  kAborted = 6,
  kError = 99
};

// A moment, or a session's id.
struct Moment {
  int32_t node = 0;
  int64_t ms = 0;  // since 1970
  uint32_t counter = 0;
  friend bool operator==(const Moment&, const Moment&) = default;
  explicit operator bool() const { return node != 0 || ms != 0 || counter != 0; }
};

// The session of a request. It is empty for a request outside of sessions.
struct SessionRef {
  Moment session;
  std::string coordinator_key;
  uint64_t operation_high = 0, operation_low = 0;  // a repeated one is run once
  std::string user;                                // set by Operations::for_caller()
};

// --- keys ---

inline constexpr uint32_t kIfExists = 4, kIfAbsent = 8, kIfValue = 16, kIfRevision = 32;

struct Set {
  std::string key;
  std::optional<std::string> value;
  std::optional<std::string> compare_value;  // counts with kIfValue
  int64_t compare_revision = 0;              // ... kIfRevision
  uint32_t flags = 0;
  int64_t expires_ms = 0;  // 0: never
  bool ephemeral = false;
  SessionRef within;
};
struct Key {
  std::string key;
  bool ephemeral = false;
  SessionRef within;
  std::optional<int64_t>
      if_revision;  // remove() alone, outside of sessions: kNotSet when it has another one
};
struct Read {
  std::string key;
  int64_t revision = -1;  // -1: the latest
  Moment at;              // none: now
  bool ephemeral = false;
  SessionRef within;
  size_t limit = 0;  // of keys that prefix() returns; 0: all
  // With one, prefix() returns a single page and the cursor of the next. "": the first page.
  std::optional<std::string> cursor;
  bool takes_stored_form = false;  // of Redis' collections and large strings
};
struct Entry {
  std::string key;
  Type type = Type::kGot;
  std::optional<std::string> value;
  int64_t revision = 0;
  Moment expires, modified;
  bool ephemeral = false;
  bool is_too_large = false;  // kInvalidInput, because all that was read together is too large
  std::string reason;         // kInvalidInput: the limit or quota that a write exceeds
  Reason cause = {};          // of a failure outside of sessions
  // Of a read that finds no key: the revision for which a condition holds. None: the key has expired.
  std::optional<int64_t> absent_revision = {};
};
struct Bounds {  // of keys that begin with "prefix/"
  std::string prefix;
  std::optional<std::string> start, end;
  bool start_inclusive = false, end_inclusive = false;
};
struct Range {
  Bounds bounds;
  int32_t limit = 0;
  std::optional<std::string> cursor;
  Moment at;
  bool ephemeral = false;
  SessionRef within;
};
struct Page {
  Type type = Type::kGot;
  std::vector<Entry> items;
  std::optional<std::string> cursor;
  bool has_more = false;
  bool is_too_large = false;  // as in Entry
  Reason cause = {};          // likewise
  std::string reason = {};    // of Reason::kWrongType
};
struct Script {
  std::optional<std::string> text;
  std::vector<std::pair<std::string, std::string>> parameters;
  std::shared_ptr<node::Caller> caller;  // null: the node has no users
};
struct ScriptReply {
  Type type = Type::kGot;
  std::string reason;
  std::vector<Entry> items;  // computed ones have no key: `computed`
  std::vector<bool> computed;
  std::optional<Error> refusal;  // the caller lacks a right
};

// --- sessions ---

struct Begin {
  std::string coordinator_key;
  int64_t timeout_ms = 0;
  bool is_optimistic = false, only_durable = false, validates_reads = false;
  Moment at;            // it reads that moment, and writes nothing
  std::string user;     // no other user finds the session
  bool yields = false;  // other clients take its locks, and it is aborted then
};
struct Held {
  Type type = Type::kLocked;
  Moment holder;  // of kAlreadyLocked
};
struct LockKeys {
  enum class What : uint8_t { kKey, kPrefix, kRange };
  What what = What::kKey;
  Bounds bounds;  // kKey: `prefix` is the key
  bool shared = false;
  int64_t expires_ms = 0;
  bool ephemeral = false;
  SessionRef within;
};
struct End {
  Type type = Type::kCommitted;
  std::string anchor;
  Moment committed;
};

// --- locks, sequences, holds ---

struct Lock {
  std::string resource;
  std::string owner;
  int64_t expires_ms = 0;
  bool ephemeral = false;
};
struct LockReply {
  LockType type = LockType::kLocked;
  int64_t token = 0;
  std::string owner;  // of get
  Moment expires;
};
struct Sequence {
  std::string name;
  int64_t current = 0, initial = 0, increment = 1;
  std::optional<int64_t> max;
  int64_t revision = 0;
  Moment created, updated;
};
// Absent fields stay as they are.
struct SequenceChange {
  std::string name;
  std::optional<int64_t> current, initial, increment, max, block_size;
  bool removes_max = false, removes_block_size = false;
};
struct SequenceReply {
  SequenceType type = SequenceType::kSuccess;
  std::optional<Sequence> sequence;
  int64_t start = 0, end = 0, revision = 0;  // of values that were taken
  int32_t count = 0;
};
struct Hold {
  Type type = Type::kSet;
  std::string id;
  Moment expires;
};
struct Floor {
  Type type = Type::kGot;
  Moment floor;
  int32_t holds = 0;
};

struct HistoryCommand;  // history.h
struct HistoryReply;
struct Routing;  // routing.h

// The effect of a missing permission.
enum class Refusal : uint8_t {
  kEndsTheCall,
  // For streams that many requests share: only missing or wrong credentials end them.
  kFailsTheOperation
};

class Operations {
 public:
  virtual ~Operations() = default;

  // The same operations, limited to the permissions of one caller. A null `admission` sets no limit.
  virtual std::shared_ptr<Operations> for_caller(std::shared_ptr<http::Admission> admission,
                                                 Refusal refusal) = 0;

  virtual Entry set(Suspend s, const Set& set) = 0;
  virtual Entry extend(Suspend s, const Key& key, int64_t expires_ms) = 0;
  virtual Entry remove(Suspend s, const Key& key) = 0;
  virtual Entry get(Suspend s, const Read& read) = 0;
  virtual Entry exists(Suspend s, const Read& read) = 0;
  // The items run independently, in any order. The results have the order of the items.
  virtual std::vector<Entry> set_many(Suspend s, const std::vector<Set>& all) = 0;
  virtual std::vector<Entry> remove_many(Suspend s, const std::vector<Key>& all) = 0;
  virtual std::vector<Entry> get_many(Suspend s, const std::vector<Read>& all) = 0;
  virtual std::vector<Entry> exists_many(Suspend s, const std::vector<Read>& all) = 0;
  virtual Page bucket(Suspend s, const Read& bucket) = 0;
  virtual Page range(Suspend s, const Range& range) = 0;
  virtual Page prefix(Suspend s, const Read& prefix) = 0;
  virtual ScriptReply run(Suspend s, const Script& script) = 0;

  virtual End begin(Suspend s, const Begin& begin, Moment& session) = 0;  // kSet: it has begun
  virtual End commit(Suspend s, const SessionRef& session, const std::string& anchor) = 0;
  virtual End roll_back(Suspend s, const SessionRef& session, const std::string& anchor) = 0;
  virtual Held lock_keys(Suspend s, const LockKeys& lock) = 0;
  virtual Type unlock_keys(Suspend s, const LockKeys& lock) = 0;

  virtual LockReply lock(Suspend s, const Lock& lock) = 0;
  virtual LockReply extend_lock(Suspend s, const Lock& lock) = 0;
  virtual LockReply unlock(Suspend s, const Lock& lock) = 0;
  virtual LockReply get_lock(Suspend s, const Lock& lock) = 0;

  virtual SequenceReply create_sequence(Suspend s, const Sequence& sequence) = 0;
  virtual SequenceReply change_sequence(Suspend s, const SequenceChange& change) = 0;
  virtual SequenceReply get_sequence(Suspend s, const std::string& name) = 0;
  virtual SequenceReply delete_sequence(Suspend s, const std::string& name) = 0;
  virtual SequenceReply take(Suspend s, const std::string& name, int32_t count,
                             const std::string& idempotency) = 0;

  virtual Hold hold(Suspend s, const std::string& holder, Moment at, int64_t lease_ms) = 0;
  virtual Hold renew_hold(Suspend s, const std::string& id, int64_t lease_ms) = 0;
  virtual Hold release_hold(Suspend s, const std::string& id) = 0;
  virtual Floor floor(Suspend s) = 0;
  virtual HistoryReply hold_history(Suspend s, const HistoryCommand& command) = 0;

  // The partitions of that key space; "": only the leaders.
  virtual Routing find_routing(const std::string& space) = 0;
  virtual Result<placement::Survey> survey(Suspend s) = 0;
  // Runs an admin command of the balancer, such as "split KEY".
  virtual Result<> administer(Suspend s, const std::string& command) = 0;
  // Of this node. It is empty if the caller was refused.
  virtual node::NodeStatus status(Suspend s) = 0;
};

// The cluster client and the sessions of a node. All protocols share one.
struct Backend;
std::shared_ptr<Backend> make_backend(Host& host, Fibers& fibers, node::FrontendApi& service);
// The metrics count its operations under the name `protocol`.
std::shared_ptr<Operations> make_operations(std::shared_ptr<Backend> backend, std::string protocol);

}  // namespace kahuna::gateway::compat
