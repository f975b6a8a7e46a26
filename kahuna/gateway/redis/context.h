// The state that all connections of the Redis port share, and the state of each client.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "kahuna/gateway/redis/cluster.h"
#include "kahuna/gateway/redis/commands.h"
#include "kahuna/gateway/redis/group_commit.h"
#include "kahuna/gateway/redis/read_round.h"
#include "kahuna/gateway/redis/writer.h"

namespace kahuna::gateway::redis {

class Entry;

// The positions of scans. A Redis cursor is a number and cannot hold a key, so the node stores the
// key. Any connection to this node may use a cursor, several times.
class Cursors {
 public:
  // `first`: so that the numbers of different nodes, and of a node before and after a restart, differ.
  void begin_at(uint64_t first) { next_ = first; }

  uint64_t add(std::string key);
  std::optional<std::string> find(uint64_t cursor) const;

 private:
  mutable std::mutex mutex_;
  uint64_t next_ = 0;
  std::unordered_map<uint64_t, std::string> keys_;
  std::deque<uint64_t> order_;
};

// The state that the loops of a node share.
struct PortState {
  Cursors cursors;
  LockScripts scripts;
  std::atomic<size_t> clients = 0;
  std::atomic<uint64_t> last_client = 0;
};

// Each loop has one. It outlives all connections. The fibers of commands share it, since they
// unwind after the port has closed; `limits` is gone by then.
struct ServerContext : std::enable_shared_from_this<ServerContext> {
  ServerContext(Host& host, Fibers& fibers, node::Service& service, const http::Limits& its_limits,
                std::shared_ptr<PortState> its_port);

  // Counts a command for the node's operators. Null: it is refused.
  node::Meter::Begun begin(const Command* command);

  Cluster cluster;
  GroupCommit group_commit{cluster};
  const std::shared_ptr<PortState> port;
  Commands commands;
  SeenStates seen;
  const http::Limits& limits;
  const Time began;
  std::unordered_map<const Command*, node::Meter::Operation*> counted;
  std::vector<CountedPtr<Entry>> spare;  // so that their strings keep their memory
  std::string scratch;                   // for a reply on its way out
};

struct Client {
  ServerContext& context;
  const uint64_t id;
  std::string name;
  Version version = Version::kResp2;
};

}  // namespace kahuna::gateway::redis
