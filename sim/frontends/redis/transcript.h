// The commands and replies that a History cannot hold. The checkers of private keys, the limiter, the
// queues and the channels read nothing else.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "runtime/time.h"
#include "sim/frontends/redis/protocol.h"

namespace kahuna::sim::redis {

// Commands that were sent together on one connection, which had no open MULTI or WATCH.
// A SCAN stands for all of its pages, and its reply is the list of their keys.
struct Pipeline {
  uint32_t operation = 0;  // its number in the History
  std::vector<Command> commands;
  std::vector<Value> replies;  // one for each command
  Duration sent, answered;     // by World::fastest_clock()
  int64_t wall_ms = 0;         // the client's time of day when it was sent
};

enum class Kind : uint8_t { kString, kHash, kList, kSet, kSortedSet, kStream };

// Rounds of databases.h own the databases from 1 up to this one. Sessions use 0 and those above.
inline constexpr int kSpareDatabase = 9;

struct PageTree {
  uint64_t id = 0;
  uint64_t pages = 0;  // the end of their numbers
};

// The pipelines on one set of keys. Each begins after the one before it has ended.
struct Session {
  std::deque<Pipeline> pipelines;
  std::deque<Pipeline> final_reads;  // after healing; they may overlap each other
  int database = 0;
  Kind kind = Kind::kHash;  // of its large collections
  PageTree first_tree;      // of its first large key
};

// One command or transaction on shared keys. Its moments count Transcript::events.
struct Call {
  enum class Outcome : uint8_t { kUnknown, kDone, kRefused };
  static constexpr uint64_t kNever = UINT64_MAX;

  uint32_t operation = 0;  // its number in the History
  uint64_t began = 0;
  uint64_t ended = kNever;  // unless it is done, since an unknown call may take effect at any time
  Outcome outcome = Outcome::kUnknown;

  bool is_done() const { return outcome == Outcome::kDone; }
  bool is_refused() const { return outcome == Outcome::kRefused; }
  bool precedes(const Call& other) const { return ended < other.began; }
};

// A call that adds 1 to a counter, or its final read.
struct Count {
  Call call;
  std::string key;
  int64_t value = 0;  // as answered
  bool is_read = false;
};

struct Push {
  Call call;
  std::string key;
  std::vector<std::string> elements;  // unique in the run, first in first
};

// A final read counts as a pop of all elements.
struct Pop {
  Call call;
  std::vector<std::string> keys;
  size_t count = 1;  // the most that it takes
  bool blocks = false;
  std::string destination;  // of a BLMOVE
  std::string key;          // the source of the elements
  std::vector<std::string> elements;
};

using EntryId = std::pair<uint64_t, uint64_t>;
using StreamEntries = std::vector<std::pair<EntryId, std::string>>;  // the texts are unique

struct StreamCall {
  enum class What : uint8_t { kAdd, kRead, kDeliver, kAck };
  Call call;
  What what = What::kAdd;
  StreamEntries entries = {};
  size_t count = 0;    // the most that it reads
  EntryId after = {};  // of kRead
};

struct StreamLog {
  std::deque<StreamCall> calls;
  EntryId cursor;  // of the plain readers
  // After healing:
  Call final_read;
  StreamEntries entries;
  std::multiset<EntryId> pending, owned;  // as the group lists them, and as its consumers do
};

// Its text is its place in Transcript::messages.
struct Message {
  Call call;
  std::string channel;
  uint64_t publisher = 0;  // messages of one publisher were sent on one connection, in their order
};

struct Subscription {
  Call call;
  std::string channel;                                        // empty: a pattern of all channels
  std::vector<std::pair<std::string, std::string>> received;  // channels and texts
  bool is_connected = true;
  bool has_settled = false;  // it stayed connected for long after healing
};

struct Transcript {
  // Wall clocks differ by less than kWallErrorMs, so the model can predict EXPIREAT and its like.
  bool has_right_clocks = false;
  // They also run at nearly the same rate, so the members' median does not step after a restart.
  bool has_steady_clocks = false;
  // Each deletion leaves a tombstone until the run ends, so WATCH notices a key that came and went.
  bool keeps_deletions = true;
  std::deque<Session> sessions;
  std::deque<Count> counts;
  std::deque<Push> pushes;
  std::deque<Pop> pops;
  std::map<std::string, std::vector<std::string>> destinations;  // of BLMOVE, after healing
  std::map<std::string, StreamLog> streams;
  std::deque<Message> messages;
  std::deque<Subscription> subscriptions;
  std::vector<std::string> wrong_replies;  // on shared keys: no state explains their form
  // Counters that all client hosts share.
  int64_t appends = 0, list_pipelines = 0;
  uint64_t events = 0, elements = 0, queue_rounds = 0, private_rounds = 0, publishers = 0;
  bool has_limiter_script = false;  // a SCRIPT LOAD of it was acknowledged
  bool flushes_first = false;       // see awaits_first_flush()
  // Each once in a run.
  bool affords_many_keys = false, affords_many_pages = false, affords_bitmap = false;
  bool affords_move = true;  // likewise
  std::set<int> taken_databases;
};

inline constexpr int64_t kWallErrorMs = 300'000;

}  // namespace kahuna::sim::redis
