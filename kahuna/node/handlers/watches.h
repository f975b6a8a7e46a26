// Serves watches as long polls. A response carries the events so far, or none after a timeout. The client then
// continues from the position in the response.
//
// A request is served in rounds. A full round queries one replica of each partition that may have the keys, on
// a loop here or on another node. The first response ends the waits of the others. Further rounds do not wait.
// They query the earlier owners of keys (EVL4 of event_log.h), and other nodes for partitions that were
// missing.
//
//   WCH1 positions only rise, and those of ended partitions stay. So a node with any map can continue from them;
//   WCH2 a response may be dropped as a whole, since the next request finds its events again;
//   WCH3 a request waits only on replicas that know a leader, and on nodes that are connected;
//   WCH4 a watch ends as compacted when a replica has dropped its events for room. If the replicas merely never
//        had them, it waits up to EventLog::kEndedKept for members that are away;
//   WCH5 a watch that began in another cluster, or before this cluster was restored, ends as compacted.
//
// Lives on the main loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/events/event_log.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/partition/format/map.h"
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

  void serve(Request&& request, Done done);
  // Answers the requests whose keys have other partitions now.
  void on_map();
  size_t open_requests() const { return rounds_.size() + beginning_.size(); }

 private:
  struct Poll;
  using Shared = std::shared_ptr<Poll>;
  using Parts = std::map<PartitionId, Index>;  // with WatchQuery::Part::needed

  // A watch "from now on" begins at a new timestamp, after all leaders have served a read at it. Then they
  // write nothing below it. One timestamp serves all watches that arrived before its request.
  void begin_next();
  void begin_on_key(const Shared& poll);
  void begin_all(const std::vector<Shared>& all, const Response& settled, Timestamp at);
  void begin(const Shared& poll, const Response& settled, Timestamp at);
  Parts parts_of(const WatchQuery& query) const;
  void start_full_round(const Shared& poll);
  void start_round(const Shared& poll, const Parts& parts, Duration wait);
  void send_leg(const Shared& poll, size_t number, Duration wait);
  void on_leg(uint64_t round, size_t number, std::string body);
  void hurry(const Shared& poll);
  void end_round(const Shared& poll);
  // Chooses another node for a partition that was missing. False: all were tried.
  bool turn_elsewhere(Poll& poll, PartitionId partition);
  // Ends the waits that break WCH3.
  void review();
  void note_peers();
  // Whether the replica here knows a leader. Wakes the replica if that is in doubt.
  bool is_led(PartitionId partition);
  bool awaits_a_member();                            // WCH4
  Result<bool> is_foreign(const WatchQuery& query);  // WCH5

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
  std::optional<Time> awaits_since_;  // a member, for WCH4
  Time awaited_last_;
  uint64_t next_;  // begins at random, since other nodes identify a round by its number
  std::map<uint64_t, Shared> rounds_;  // under way
  std::vector<std::shared_ptr<Poll>> beginning_;
  bool is_beginning_ = false;  // a timestamp for beginning watches is on its way
};

}  // namespace kahuna::node
