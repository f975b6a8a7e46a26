// Requests that watch keys: each is answered with what has happened, or after a while with nothing, and then
// asked again from where it ended.
//
// A request is served in rounds. A full round asks a replica of each partition of the map that may have the keys: on a loop
// here, or on another node. The first answer hurries the others. Further rounds do not wait. They ask for the earlier
// owners of keys (V4 of event_log.h), and ask other nodes for partitions that were missing.
//
//   W1 positions only rise, and those of partitions that have ended stay. So a node with any map can go on with them;
//   W2 an answer may be dropped as a whole, since the next request finds its events again;
//   W3 a request waits only on replicas that know a leader, and on nodes that are connected;
//   W4 a watch ends as compacted when a replica has dropped its events for room. If the replicas merely never had
//      them, it waits up to EventLog::kEndedKept for members that are away;
//   W5 a watch that began in another cluster, or before this cluster was restored, ends as compacted.
//
// Lives on the home loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/memory/event_log.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/partition/map.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Identity;
class Peers;
class Shards;

class Watches {
 public:
  using Done = Callback<void(Response&&)>;

  // All outlive it.
  Watches(Host& host, Service& service, Shards& shards, const partition::Map& map,
          const Peers& peers, Meta& meta, const std::unique_ptr<Identity>& identity);
  ~Watches();

  void ask(Request&& request, Done done);
  // Answers the requests whose keys have other partitions now.
  void on_map();
  size_t open_requests() const { return rounds_.size() + beginning_.size(); }

 private:
  struct Asked;
  using Shared = std::shared_ptr<Asked>;
  using Parts = std::map<PartitionId, Index>;  // with WatchQuery::Part::needed

  // Watches from now on begin at a new timestamp, once all leaders have served a read at it: they write
  // nothing below it any more. One question serves all that came before it.
  void begin_next();
  void begin_on_key(const Shared& asked);
  void begin_all(const std::vector<Shared>& all, const Response& settled, Timestamp at);
  void begin(const Shared& asked, const Response& settled, Timestamp at);
  Parts parts_of(const WatchQuery& query) const;
  void ask_all(const Shared& asked);
  void ask_round(const Shared& asked, const Parts& parts, Duration wait);
  void ask_leg(const Shared& asked, size_t number, Duration wait);
  void on_leg(uint64_t round, size_t number, std::string body);
  void hurry(const Shared& asked);
  void end_round(const Shared& asked);
  // Chooses another node for a partition that was missing. False: all were asked.
  bool turn_elsewhere(Asked& asked, PartitionId partition);
  // Ends the waits that break W3.
  void review();
  void note_peers();
  // Whether the replica here knows a leader. Wakes the replica if that is in doubt.
  bool is_led(PartitionId partition);
  bool awaits_a_member();                            // W4
  Result<bool> is_foreign(const WatchQuery& query);  // W5

  Host& host_;
  Service& service_;
  Shards& shards_;
  const partition::Map& map_;
  const Peers& peers_;
  Meta& meta_;
  const std::unique_ptr<Identity>& identity_;
  Alarm review_;
  std::vector<NodeId> connected_;     // at the last review
  bool is_any_away_ = false;          // a member is not in `connected_`
  std::set<PartitionId> woken_;       // since `connected_` changed
  std::optional<Time> awaits_since_;  // a member, for W4
  Time awaited_last_;
  uint64_t next_;  // begins at random, since other nodes know a round by its number
  std::map<uint64_t, Shared> rounds_;  // under way
  std::vector<std::shared_ptr<Asked>> beginning_;
  bool is_asking_ = false;  // for the others that begin
};

}  // namespace kahuna::node
