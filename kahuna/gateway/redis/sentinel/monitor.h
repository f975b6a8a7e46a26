// Chooses the node that the Sentinels of a cluster name as master. Every node serves every command,
// so a wrong choice costs availability, and never data.
//
//   SEN1 the master is a setting in meta. A node replaces it with itself when the master has not
//        answered for a second. So all nodes agree, and a node that returns causes no switch;
//   SEN2 a node names a master only if it has just read that setting and had an answer from the
//        master. A node without a majority names none;
//   SEN3 a node that was named closes its connections when it loses the majority, since most clients
//        ask a Sentinel only when they connect;
//   SEN4 one loop of a node monitors, and only while clients depend on it;
//   SEN5 if the cluster has a gathering node (kahuna/placement/gathering.h), it becomes the master
//        when it answers. Meta's leader replaces a silent master then, as the likely next one;
//   SEN6 a node that a Sentinel has listed as a replica answers ROLE so, while another node is the
//        master. Any other node answers as a master, for the clients that use no Sentinel.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <optional>

#include "kahuna/gateway/redis/pubsub/subscriptions.h"
#include "kahuna/gateway/redis/sentinel/options.h"
#include "runtime/timer.h"

namespace kahuna::gateway::redis {

inline constexpr Duration kMasterDownAfter = Duration::seconds(1);

struct NodePorts {
  Address redis, sentinel;  // the same, if the Sentinel has no port of its own
};

struct SentinelView {
  std::string name;
  NodeId self, master;                  // the master is in `serving`; none: SEN2
  std::map<NodeId, NodePorts> serving;  // the nodes that have answered their last probe
  size_t members = 0;
};

// The loops of a node share it.
struct SentinelState {
  std::mutex mutex;
  SentinelOptions options;
  std::map<NodeId, NodePorts> serving;
  NodeId master;
  Time confirmed;  // the master, or else the start of monitoring
  Time wanted_until;
  bool is_monitoring = false;
  bool was_listed = false;  // SEN6
};

// Each loop has one.
class SentinelMonitor {
 public:
  struct Port {
    SentinelState& state;
    const Notices::Loops &loops, &subscribed_loops;
    const std::atomic<size_t>& clients;
    std::function<void()> close_clients;  // of this loop, after their pending replies
  };
  SentinelMonitor(Cluster& cluster, Notices& notices, Subscriptions& subscriptions, Port port);

  // Starts monitoring, or extends it.
  void wake();
  // Waits for a failover that is under way.
  SentinelView view(Suspend s);
  SentinelOptions options() const;
  // SEN6. Precedes a reply that lists the replicas of the view.
  void notify_replicas(Suspend s, const SentinelView& view);
  // None: this node answers as a master.
  std::optional<Address> master_of_replica(Suspend s);

 private:
  struct Master {
    NodeId node;
    Address address;
    Revision revision;
    NodeId gathering_node = {};  // when the setting was read
  };
  // The state of one period of monitoring.
  struct Period {
    Master master;
    std::optional<Time> master_fails_since, meta_fails_since;
    bool was_named = false;
    // This gathering node was replaced as the master, and does not return at once.
    NodeId replaced;
    Time replaced_until;
  };

  Time now() const { return cluster_.host.clock->now(); }
  void monitor(Suspend s);
  // False: monitoring has ended.
  bool continues(const Period& period);
  // Returns the pause before the next check.
  Duration check(Suspend s, Period& period);
  void on_meta_failure(Period& period);
  Result<Master> read_master(Suspend s);
  bool write_master(Suspend s, const Master& master);
  // Makes that node the master. False: it is the master already, or does not answer.
  bool promote(Suspend s, NodeId node, const Master& master);
  void announce(const Address& from, const Address& to);
  void probe_others(NodeId master);
  // None: the node does not serve.
  std::optional<Address> take_probe(NodeId node, const node::Response& response);

  Cluster& cluster_;
  Notices& notices_;
  const Port port_;
  Lifetime lifetime_;
};

}  // namespace kahuna::gateway::redis
