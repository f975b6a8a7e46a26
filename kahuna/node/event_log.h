// What has happened to keys lately, in the memory of each replica, for clients that watch them. Any replica
// can tell: entries have the same numbers everywhere.
//
//   V1 events of a partition are told in the order of its log, and all of an entry at once;
//   V2 nothing is left out: who asks for more than is kept is told so;
//   V3 a client that is slow costs no memory here. When it asks too late, what it missed is gone;
//   V4 keys come to a partition at its birth and with a merge. A watcher passes such an entry only after it has all
//      events of the keys' earlier owner. So the events of a key stay in order;
//   V5 the events of a replica that has left are kept for a while.
//
// Lives on the loop of its partitions.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "kahuna/partition/state_machine.h"
#include "runtime/callback.h"
#include "runtime/host.h"

namespace kahuna::node {

struct WatchQuery {
  std::string key;
  bool prefix = false;
  struct Part {
    Index
        needed;  // the entry that another partition waits for (V4); 0: the partition is watched for itself
    bool is_led = true;  // the replica knows a leader, so it will hear of new entries
  };
  std::map<PartitionId, Part> parts;       // the partitions that are meant
  std::map<PartitionId, Index> positions;  // of these and of others; none or 0: `from` counts
  Timestamp from;
  Duration wait;
};
struct WatchAnswer {
  std::string body;  // schemas/watch.fbs Events
};

class EventLog {
 public:
  static constexpr size_t kEventsAtOnce = 1'000, kBytesAtOnce = size_t{256} << 10;
  static constexpr size_t kSourcesMax = 1'024;                    // of a partition
  static constexpr Duration kEndedKept = Duration::seconds(600);  // at least, if there is room
  using Done = Callback<void(WatchAnswer)>;

  EventLog(Clock& clock, size_t bytes_max) : clock_(clock), bytes_max_(bytes_max) {}
  ~EventLog();

  // From now on events of that partition are kept, behind that entry.
  void begin(PartitionId partition, Index applied, Timestamp version);
  // Follows begin(), if a split has made the replica.
  void born(const partition::Descriptor& child, PartitionId parent);
  // The replica has left.
  void end(PartitionId partition);
  // Of an entry that was applied.
  void add(PartitionId partition, Index entry, const partition::StateMachine& state);
  // Those who wait for what was added are answered.
  void tell();

  // Answers now or later, once; `id` is the caller's.
  void watch(uint64_t id, WatchQuery query, Done done);
  // Answers it at once, if it waits.
  void hurry(uint64_t id);

 private:
  enum class What : uint8_t { kPut, kDelete, kExpire };  // as in the schema
  struct Event {
    Index index;
    What what;
    std::string key;
    Payload holder;
    std::string_view value;
    Revision revision;
    Timestamp version;
    Timestamp highest;  // of it and those before it: transactions settle at versions of before
    size_t bytes() const { return 100 + key.size() + holder.size(); }
  };
  // Keys have come from another partition (V4).
  struct Source {
    Index index;  // in this log
    partition::Descriptor keys;
    PartitionId partition;
    Index last;         // in the other log
    Timestamp version;  // no earlier event of these keys is above it
  };
  struct Log {
    std::deque<Source> sources;
    std::optional<Time> ended;
    std::deque<Event> events;
    Index floor;              // what came later is all here
    Timestamp floor_version;  // ... as is what has a higher version
    Index last;
    size_t bytes = 0;
  };
  struct Watcher {
    WatchQuery query;
    Done done;
    std::map<PartitionId, Index> since;  // the first entry that concerns it
    TimerId timer = 0;
  };
  using Ids = std::set<uint64_t>;
  using Names = std::unordered_map<std::string, Ids>;

  struct Found;
  // Moves the query's positions behind the events that it finds.
  Found collect(WatchQuery& query) const;
  // False: some events are not kept.
  static bool collect(WatchQuery& query, PartitionId partition, const Log& log, Found& found);
  static bool matches(const WatchQuery& query, const Event& event);
  static bool matches(const WatchQuery& query, const Source& source);
  static std::string encode(const WatchQuery& query, const Found& found);
  static void drop_source(Log& log);
  Ids watchers_of(PartitionId partition) const;
  void concern(const Ids& watchers, PartitionId partition, Index entry);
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
};

}  // namespace kahuna::node
