// The state that all connections of the Redis port share, and the state of each client.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "kahuna/gateway/redis/cluster/cluster.h"
#include "kahuna/gateway/redis/cluster/entry.h"
#include "kahuna/gateway/redis/cluster/notices.h"
#include "kahuna/gateway/redis/cluster/read_round.h"
#include "kahuna/gateway/redis/cluster/waiters.h"
#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/execution/executor.h"
#include "kahuna/gateway/redis/execution/follow_server.h"
#include "kahuna/gateway/redis/execution/listing.h"
#include "kahuna/gateway/redis/execution/pipeline_conflicts.h"
#include "kahuna/gateway/redis/execution/text_cache.h"
#include "kahuna/gateway/redis/execution/watch_turns.h"
#include "kahuna/gateway/redis/lua/interpreter.h"
#include "kahuna/gateway/redis/protocol/writer.h"
#include "kahuna/gateway/redis/pubsub/publisher.h"
#include "kahuna/gateway/redis/pubsub/subscriptions.h"
#include "kahuna/gateway/redis/sentinel/majority_check.h"
#include "kahuna/gateway/redis/sentinel/monitor.h"
#include "kahuna/gateway/redis/sentinel/questions.h"
#include "kahuna/node/api/clients/client_connection.h"

namespace kahuna::gateway::redis {

class Entry;

// Clients choose their commands by it: from this version on there are SET … IFEQ and DELEX.
inline constexpr std::string_view kRedisVersion = "8.4.0";

// The state that the loops of a node share.
struct PortState {
  // A small cache has fewer cursors too, since each takes more memory than its key.
  explicit PortState(size_t cache_bytes)
      : cursors(kCursorsMax * cache_bytes / kCacheBytesMax, cache_bytes),
        scripts(kScriptsMax, cache_bytes),
        outcomes(kOutcomesMax, cache_bytes) {}

  TextCache<uint64_t> cursors;  // their keys (scan.cc)
  TextCache<std::string> scripts;
  TextCache<uint64_t> parts{SIZE_MAX, SIZE_MAX};  // large outcomes; the executor charges for them
  TextCache<uint64_t> outcomes;                   // receipt_notes.h
  Notices::Loops loops = 0, subscribed_loops = 0;
  std::atomic<size_t> clients = 0, blocked = 0;
  std::atomic<uint64_t> memory_peak = 0;  // as far as INFO has seen it
  std::atomic<uint64_t> last_client = 0, refused_clients = 0;
  std::atomic<uint16_t> number = 0;
  SentinelState sentinel;
  WatchTurns turns;
  Duration leader_timeout = kRequestTimeout;
  std::atomic<bool> is_cut_off = false;  // majority_check.h
  std::array<PortCounters, kLoopsMax> counters;
  // For the Sentinel's own port. Each loop uses only its own.
  std::array<std::weak_ptr<ServerContext>, kLoopsMax> contexts;
};

// For INFO.
struct NodeFigures {
  uint64_t memory = 0, memory_max = 0, store_bytes = 0, expired_keys = 0;
  uint64_t command_count = 0, commands_per_second = 0;  // since the start, and the last figures
  Time measured;
  node::ProcessFigures process;
  std::vector<node::Meter::Operation> commands;
};

// Each loop has one. It outlives all connections. The fibers of commands share it, since they
// unwind after the port has closed; `limits` is gone by then.
struct ServerContext : std::enable_shared_from_this<ServerContext> {
  ServerContext(Host& host, Fibers& fibers, node::FrontendApi& service,
                const http::Limits& its_limits, std::shared_ptr<PortState> its_port);

  // Counts a command for the node's operators. Null: it is refused.
  node::Meter::Begun begin(const Command* command);
  void close_clients();
  // Of this loop. A script has none.
  Client* client_of(const Scope& scope);

  Cluster cluster;
  const std::shared_ptr<PortState> port;
  Commands commands, sentinel_commands;
  SeenStates seen;
  PipelineConflicts pipeline_conflicts;
  const http::Limits& limits;
  const Time began;
  Notices notices{cluster};
  Executor executor{*this};
  Waiters waiters{cluster};
  Publisher publisher{cluster, notices};
  EventSetting event_setting{cluster, notices, port->loops};
  Subscriptions subscriptions{cluster, notices, port->subscribed_loops, event_setting};
  SentinelMonitor sentinel{cluster,
                           notices,
                           subscriptions,
                           {port->sentinel, port->loops, port->subscribed_loops, port->clients,
                            [this] { close_clients(); }}};
  MajorityCheck majority{cluster, notices, port->is_cut_off};
  FollowServer follow{*this, *cluster.host.clock};
  std::vector<std::unique_ptr<lua::Interpreter>> interpreters;  // idle ones
  std::map<uint64_t, Client*> clients;                          // by id

  // The last numbers of INFO, and their ends.
  NodeFigures figures;
  std::vector<DatabaseCounts> counts;
  Time figures_until, counts_until;
  Notify counted_keys;

  std::unordered_map<const Command*, node::Meter::Operation*> counted;
  std::vector<CountedPtr<Entry>> spare;  // so that their strings keep their memory
  std::string scratch;                   // for a reply on its way out
};

struct Client {
  ServerContext& context;
  const uint64_t id;  // 0: a script
  std::string name = {};
  Version version = Version::kResp2;
  int database = 0;
  bool is_no_touch = false;  // CLIENT NO-TOUCH
  // For CLIENT LIST.
  std::string address = {}, library = {}, library_version = {};
  Time since = {};
  const Command* last_command = nullptr;
  Subscriber* subscriber = nullptr;
  node::ClientConnection* record = nullptr;  // null: a script
  bool has_seen_cut_off = false;             // the node has called itself a replica for that reason
  SentinelQuestions questions = {};

  bool inspects(const Command& command) const {
    return command.inspects || (is_no_touch && command.name != "touch");
  }
  void set_name(std::string_view its_name) {
    name = its_name;
    if (record) record->name = its_name.substr(0, kListedNameBytesMax);
  }
  static constexpr size_t kListedNameBytesMax = 128;
};
// Its line of CLIENT LIST.
std::string describe(const Client& client);

}  // namespace kahuna::gateway::redis
