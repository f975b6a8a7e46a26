// The event log keeps the recent changes of each local replica's keys, and serves watches from them. Any replica can
// answer, because entries have the same indexes everywhere. Watches read from memory, and the engine holds a copy for
// restarts. Lives on the loop of its partitions.
//
//   EVL1 a partition's events are delivered in log order, and all events of an entry together;
//   EVL2 no event is skipped silently: a watcher that needs dropped events is notified;
//   EVL3 a slow client costs no memory here. If it polls too late, the events that it missed are gone;
//   EVL4 keys come to a partition by a split or a merge. A watcher passes such an entry only after it has all events
//        of the keys' earlier owner. So the events of a key stay in order;
//   EVL5 the events of a replica that has left are kept for a while;
//   EVL6 a replica that installs a snapshot keeps its earlier events, and records the gap;
//   EVL7 events reach the engine no later than the state of their entries, and the replay of the Raft log rebuilds
//        the rest. Only a backlog may lag: a loop stores `bytes_max` at once and 1/kRefillSeconds of it a second, so
//        that events cannot double the disk traffic of a busy loop. A crash turns a backlog into a gap;
//   EVL8 no event shows a value that the key's history has lost to its retention. The watcher is notified as in
//        EVL2. A watcher that resumes from positions has kEndedKept for that, whatever the retention.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/retention_rules.h"
#include "kahuna/partition/state/state_machine.h"
#include "runtime/callback.h"
#include "runtime/host.h"
#include "runtime/lazy_deque.h"

namespace kahuna::node {

struct WatchQuery {
  std::string key;
  bool prefix = false;
  bool wants_puts = false;  // with spans_databases()
  // It watches the keys of all databases, and gets deletions, expiries and noted events.
  bool spans_databases() const { return prefix && key == partition::kDatabasePrefix; }
  struct Part {
    // The entry that another partition waits for (EVL4); 0: the partition is watched for itself.
    Index needed;
    bool is_led = true;  // the replica knows a leader, so it will get new entries
  };
  std::map<PartitionId, Part> parts;       // the watched partitions
  std::map<PartitionId, Index> positions;  // of these and of others; none or 0: `from` counts
  Timestamp from;
  Duration wait;
  partition::KeptValues kept;  // EVL8
};
struct WatchAnswer {
  std::string body;  // schemas/watch.fbs Events
};

class EventLog {
 public:
  static constexpr size_t kEventsAtOnce = 1'000, kBytesAtOnce = size_t{256} << 10;
  static constexpr size_t kSourcesMax = 1'024;                    // of a partition
  static constexpr Duration kEndedKept = Duration::seconds(600);  // at least, if there is room
  static constexpr size_t kGapsMax = 64;                          // of a partition
  static constexpr int64_t kRefillSeconds = 32;
  using Done = Callback<void(WatchAnswer)>;

  EventLog(Clock& clock, size_t bytes_max)
      : clock_(clock), bytes_max_(bytes_max), budget_(bytes_max), refilled_(clock.now()) {}
  ~EventLog();

  // The replica continues from a state, after the entry `applied`. Existing events stay.
  void begin(PartitionId partition, Index applied, Timestamp version);
  bool has(PartitionId partition) const { return logs_.contains(partition); }
  size_t bytes() const { return bytes_; }  // in memory, about
  // Follows the first begin(), if a split has made the replica.
  void begin_child(const partition::Descriptor& child, PartitionId parent);
  // The replica has left.
  void end(PartitionId partition);
  // Adds the events of an applied entry.
  void add(PartitionId partition, Index entry, const partition::StateMachine& state);
  // Answers the watchers of the added events.
  void notify_watchers();

  // Answers now or later, once; `id` is the caller's.
  void watch(uint64_t id, WatchQuery query, Done done);
  // Answers the watch at once, if it waits.
  void answer_now(uint64_t id);
  void answer_all();

  // --- the copy in the engine (event_log_rows.cc) ---
  // Precedes begin(). Rows that cannot be read become a gap.
  void load(PartitionId partition, engine::Engine& engine);
  // Adds the partition's new events to the batch that saves its state, if the budget allows (EVL7).
  void collect_rows(PartitionId partition, engine::WriteBatch& batch);
  // Follows for each batch: adds the rows that belong to no saved state.
  void collect_other_rows(engine::WriteBatch& batch);
  const std::set<PartitionId>& backlog() const { return backlog_; }
  // The next collect_rows() of the partition ignores the budget. False: all its events are stored.
  bool waive_budget(PartitionId partition);

 private:
  enum class What : uint8_t { kPut, kDelete, kExpire, kNoted };  // as in the schema
  struct Event {
    Index index;
    What what;
    Payload holder, key_holder;  // the second only if the first lacks the key
    std::string_view key, value;
    Revision revision;
    Timestamp version;
    Timestamp highest = {};  // up to this event; intents resolve at earlier versions
    size_t bytes = 0;        // in memory, about
  };
  // Keys have come from another partition (EVL4).
  struct Source {
    Index index;  // in this log
    partition::Descriptor keys;
    PartitionId partition;
    Index last;         // in the other log
    Timestamp version;  // no earlier event of these keys is above it
  };
  // The events of the entries in (after, last] are missing (EVL6).
  struct Gap {
    Index after, last;
    Timestamp version;  // none of them is above it
  };
  struct Log {
    LazyDeque<Source> sources;
    std::vector<Gap> gaps;  // ascending
    std::optional<Time> ended;
    LazyDeque<Event> events;
    Index floor;              // all later events are here, except for the gaps
    Timestamp floor_version;  // ... and so are all with a higher version
    Index last;
    size_t bytes = 0;

    Index stored;               // the engine has the events up to this entry
    size_t unstored_bytes = 0;  // of the later events, dropped ones included
    LazyDeque<Index> rows;      // the last entry of each event row, ascending
    bool ignores_budget = false;
  };
  struct Watcher {
    WatchQuery query;
    Done done;
    std::map<PartitionId, Index> since;  // the first entry that concerns it
    TimerId timer = 0;
  };
  using Ids = std::set<uint64_t>;
  struct NameHash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  using Names = std::unordered_map<std::string, Ids, NameHash, std::equal_to<>>;

  struct Found;
  // Moves the query's positions behind the events that it finds.
  Found collect(WatchQuery& query) const;
  enum class Kept : uint8_t { kAll, kUpToGap, kInGap, kDropped };
  static Kept collect(WatchQuery& query, PartitionId partition, const Log& log, Found& found);
  // EVL8, for the events of `log` from the one with that offset on, and their first `keys_max` keys.
  static bool shows_lost_value(const WatchQuery& query, const Log& log, size_t first,
                               size_t keys_max);
  static bool matches(const WatchQuery& query, const Event& event);
  static bool matches(const WatchQuery& query, const Source& source);
  static std::string encode(const WatchQuery& query, const Found& found);
  static void drop_source(Log& log);
  static Log log_of_child(const partition::Descriptor& child, PartitionId parent, Index index,
                          Timestamp version);
  void append(Log& log, Event&& event);
  // Drops the oldest events, whole entries, until at most `bytes` are left and none lies below the floor.
  void trim(PartitionId partition, Log& log, size_t bytes);
  bool read_head_row(Log& log, std::string_view value);
  bool read_event_row(Log& log, std::string_view value);
  static void put_head_row(PartitionId partition, const Log& log, engine::WriteBatch& batch);
  static void put_event_rows(PartitionId partition, Log& log, engine::WriteBatch& batch);
  bool take_budget(size_t bytes);
  Ids watchers_of(PartitionId partition) const;
  void concern(const Ids& watchers, PartitionId partition, Index entry);
  // Concerns the watchers of all databases.
  void concern_databases(PartitionId partition, const Event& event);
  void add_noted(PartitionId partition, Log& log, const partition::StateMachine::Noted& noted);
  void index(uint64_t id, const WatchQuery& query);
  void unindex(uint64_t id, const WatchQuery& query);
  void answer(uint64_t id);
  void make_room();

  Clock& clock_;
  const size_t bytes_max_;
  size_t bytes_ = 0;
  std::map<PartitionId, Log> logs_;
  std::unordered_map<uint64_t, Watcher> watchers_;
  Names keys_;
  std::map<size_t, Names> prefixes_;  // by length
  Ids due_;

  size_t budget_;  // bytes that may be stored now
  Time refilled_;
  std::set<PartitionId> backlog_;  // their states were saved without their events
  std::set<PartitionId> trimmed_;  // their rows may hold dropped events
  engine::WriteBatch other_rows_;  // for the next batch
};

}  // namespace kahuna::node
