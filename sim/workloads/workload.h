// What the clients of a run do: the mix of operations, keys, values, rates and deadlines, drawn by
// omission (first which kinds exist at all, then how often), issued through the real client
// library, recorded in a History.
//
// One ClientDriver lives on one client host and is destroyed with it; what it had open then stays
// open in the history. Arrivals are open-loop: a slow answer delays nobody else, up to a bounded
// number of processes per client. Between two operations a driver has exactly one timer.
//
//   O1 arrival k of a client host depends on (seed, host, k) and on what the clients saw of its key
//      only: leaving some out ("operations.only", a selection of arrivals by host, "c1#17") does
//      not shift the others;
//   O2 the number of the value that an operation writes names its host and arrival.
#pragma once

#include <functional>
#include <memory>
#include <numeric>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kahuna/client/client.h"
#include "kahuna/partition/format/versions.h"
#include "runtime/host.h"
#include "runtime/levels.h"
#include "sim/faults/spec.h"
#include "sim/history/history.h"
#include "sim/workloads/authority.h"
#include "sim/workloads/request_log.h"

namespace kahuna::sim {

class Family;
class World;

// The bytes of a value. At least kValueBytesMin long unless it is blank; the same (value, bytes)
// always gives the same bytes, and any damage to them shows.
inline constexpr size_t kValueBytesMin = 40;
std::string value_bytes(ValueId value, size_t bytes);
// How long the value with this number is, in a run whose longest is `max`; each size class as
// likely.
size_t value_size(ValueId value, size_t max);
// A reply shows a shared version as unusable, and a later read as it is. A history has one form.
inline uint64_t version_of(Timestamp version) {
  if (partition::is_shared_version(version)) version = partition::unusable_version(version);
  return version.value() == 0 ? kNoStamp : version.value();
}
// kBlank, a value's number, or kGarbage.
ValueId value_of(std::string_view bytes);

struct OperationMix {
  // Weights; 0 = this kind does not exist in the run.
  uint32_t set = 0, remove = 0, get = 0, exists = 0, scan = 0;
  // Conditional sets, out of the sets, in percent: of what kind the condition is drawn.
  uint32_t if_absent = 0, if_exists = 0, compare_value = 0, compare_revision = 0;
  uint32_t both_compares = 0;
  uint32_t total() const { return set + remove + get + exists + scan; }
};

// The way of the operations on registers to a node, all but scans: the client library, or one of the node's front
// doors. With kMixed each client host has another.
enum class Door : uint8_t { kNative, kHttp, kGrpc, kMixed, kRedis };
// Where nodes listen, in runs that have such a door.
inline constexpr uint16_t kHttpPort = 8081, kRedisPort = 6379, kEtcdPort = 2379;

struct EtcdDoor {
  int64_t history_seconds = 0;  // 0: no automatic compaction
  Duration progress_interval;
  uint64_t grpc_percent = 0;  // of the connections; the others speak JSON
};

// The settings of the cluster that change what clients may expect.
struct ServerLimits {
  uint64_t nodes = 1, revisions = 1;
  Duration retention, forget_after;
  bool repartitions = false, has_single_replicas = false;
  bool evicts_ephemeral_keys = false, drops_operation_records = false, refuses_sessions = false;
};

struct Workload {
  OperationMix mix;              // of registers
  Door door = Door::kNative;
  std::optional<EtcdDoor> etcd;  // only in runs with that workload
  uint64_t request_bytes_min = 0;  // nodes must take values of this size, whatever registers write
  bool opens_all_ports = false;    // for an application, and for the workload `records`
  bool secure = false;  // nodes have TLS and users, and the clients are root
  std::vector<uint32_t> shares;  // of families(), beside the mix
  uint32_t& share_of(const Family* family);
  uint64_t total() const {
    return std::accumulate(shares.begin(), shares.end(), uint64_t{mix.total()});
  }
  uint64_t rate = 0;       // operations per virtual second, over all clients; 0 = idle
  uint64_t clients = 1;    // client hosts
  uint64_t processes = 4;  // concurrent operations per client, at most
  uint64_t keys = 8, buckets = 2;
  uint64_t hot_percent = 0;  // of operations that go to the first key
  bool bursts = false;       // arrivals come in groups
  // The last `lull_length` of every `lull_every` nothing arrives from anybody; zero: no such
  // spells.
  Duration lull_every, lull_length;
  uint64_t value_bytes_max = 128;
  uint32_t blank_percent = 0;
  bool is_directed = false;  // it has few workloads, so each may cost more
  SemanticLevel first_level = kCurrentSemanticLevel;  // of the cluster; lower if it must rise first
  bool may_lack(SemanticLevel level) const { return first_level < level; }
  ServerLimits limits;
  Duration timeout, attempt_timeout;
  Duration slowest_commit;  // over this world's links and disks
  Duration cut_off_detection;  // a node notices within this time that it reaches no other node
  uint64_t scan_limit_max = 100;
  // A client refuses more than so many at once, and has no more than so much in a connection's
  // queue.
  size_t in_flight_max = 65'536, unsent_bytes_max = size_t{16} << 20;
  // Arrivals that become operations, by host ("c1", …); none: all.
  std::optional<Selection> only;
  // A client is thrown away and replaced by a new one this often; zero = never.
  Duration replace_clients;

  // Whether some client connects to kHttpPort, or to kRedisPort.
  bool uses_port(uint16_t port) const;
  std::string key(uint64_t i) const;
  std::string bucket(uint64_t i) const;
};

// "register,cas,scan,delete,counters,…": names of kinds and families that may exist; see
// README.md.
Result<> restrict_workload(Workload& workload, std::string_view list);
Workload draw_workload(Spec& spec);

// In a run, a scheduled backup only takes time. The workload `backups` checks the contents of backups.
struct ScheduledBackups {
  std::multiset<size_t> runners;  // the nodes that take one now
  uint64_t finished = 0, overlaps = 0;
};

// What all clients of a run share.
struct WorkloadState {
  Workload workload;
  std::shared_ptr<Authority> authority;  // null unless the workload is secure
  History history;
  RequestLog requests{history};
  uint32_t clients = 0;  // client library instances so far
  // Revisions and values last seen, by key number: conditions aim at them, so that they often hold.
  struct Seen {
    int64_t revision = -1;
    ValueId value = kBlank;
  };
  std::vector<Seen> seen;
  // The last ones that some client was told, for all to read at.
  std::vector<Timestamp> times;
  Time (*true_time)(void*) = nullptr;
  Duration (*fastest_clock)(void*) = nullptr;  // World::fastest_clock(), with the same context
  void* true_time_context = nullptr;
  // Takes a client's plain stream. The result says whether its node runs and its bytes still arrive.
  std::function<std::function<bool()>(const Stream&)> monitor;
  bool stopped = false;
  std::optional<Time> healthy_from;  // set while no fault is at work (sim/run/healthy_period.h)
  bool has_set_quotas = false;
  std::vector<Time> session_calls;  // as in HealthyPeriod
  Duration leaderless;  // so far (cluster/leaderless_time.h)
  ScheduledBackups scheduled_backups;
  World* world = nullptr;  // for checks that need the true state of a connection or a link

  Time now() const { return true_time(true_time_context); }
  // Of the run's only FLUSHDB of database 0, which deletes the collections of all workloads.
  bool flush_has_begun = false, flush_has_ended = false;
};

class ClientDriver {
 public:
  struct Patience {
    Duration timeout, attempt_timeout;
  };
  // `number` is the host's, from 0. `state` outlives the driver. Starts issuing when run() is
  // called.
  ClientDriver(Host& host, WorkloadState& state, std::vector<Address> endpoints, uint64_t number,
               Patience patience);
  ~ClientDriver();
  ClientDriver(const ClientDriver&) = delete;
  ClientDriver& operator=(const ClientDriver&) = delete;

  void run();
  // The addresses for clients that are created from now on.
  void know(std::vector<Address> endpoints);
  // A client that knows them takes the place of the one there is, when nothing is in flight.
  void renew();
  // See Generator::on_node_start(). It also acts before run(), but not after stop().
  void on_node_start(const std::string& host);
  // No arrivals until resume(), and no replacement of the client any more.
  void pause();
  void resume();
  // Closes the client. Its successor knows these addresses, and has at least this timeout.
  void replace(std::vector<Address> endpoints, Duration timeout_min);
  // No new operations from now on.
  void stop();
  size_t open_operations() const;
  // The operation is of a client that it still has (Operation::client).
  bool has_client(uint32_t number) const;

  // One operation outside the mix, recorded like the others. `done` gets the completed operation.
  void set(std::string_view key, Callback<void(const Operation&)> done);
  void get(std::string_view key, Callback<void(const Operation&)> done) {
    read(nullptr, key, std::move(done));
  }
  // Of a family's key; null: a register.
  void read(const Family* family, std::string_view key, Callback<void(const Operation&)> done);
  // For requests that are not recorded.
  client::Client& client();
  // Not recorded. True: done.
  void members(std::string_view wish, Callback<void(bool)> done);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kahuna::sim
