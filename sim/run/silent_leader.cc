#include "sim/run/silent_leader.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>

#include "runtime/probe.h"
#include "sim/workloads/authority.h"

namespace kahuna::sim {
namespace {

constexpr Duration kSilentReadTimeout = Duration::seconds(20);
constexpr Duration kOvertakingPause = Duration::millis(100);
constexpr size_t kOvertakingReadsMax = 15;

// A new client of one node. Its own timeouts are too long to rescue a read.
class NodeReader {
 public:
  NodeReader(World& world, Cluster& cluster, const WorkloadState& workload, size_t node)
      : world_(world), cluster_(cluster) {
    client::Options options{.endpoints = {cluster.nodes[node].address},
                            .timeout = kSilentReadTimeout,
                            .attempt_timeout = kSilentReadTimeout,
                            .entity = world.random("silent-reader", node).next()};
    if (workload.authority) options.tls = workload.authority->context({.name = "root"});
    world.in_turn(cluster.clients.checker_handle(), [&] {
      client_ = client::Client::create(world.host(cluster.clients.checker_handle()), options);
    });
  }
  ~NodeReader() {
    world_.in_turn(cluster_.clients.checker_handle(), [this] { client_.reset(); });
  }
  NodeReader(const NodeReader&) = delete;
  NodeReader& operator=(const NodeReader&) = delete;

  void begin(const std::string& key) {
    is_ok_.reset();
    world_.in_turn(cluster_.clients.checker_handle(), [&] {
      client_->exists(key, std::nullopt, [this](const auto& reply) { is_ok_ = reply.has_value(); });
    });
  }
  bool is_waiting() const { return !is_ok_; }
  bool read(const std::string& key) {
    begin(key);
    world_.run_until([this] { return cluster_.run.stuck() || !is_waiting(); },
                     world_.now() + kSilentReadTimeout);
    return is_ok_.value_or(false) && !world_.stopped();
  }

 private:
  World& world_;
  Cluster& cluster_;
  std::unique_ptr<client::Client> client_;
  std::optional<bool> is_ok_;
};

}  // namespace

std::optional<Violation> check_silent_leader(World& world, Cluster& cluster,
                                             const WorkloadState& workload,
                                             std::vector<size_t> core, const std::string& key) {
  const PartitionId partition = cluster.inspector.partition_of(key);
  const auto leads = [&](size_t node) {
    const raft::Replica* replica = cluster.nodes.replica(node, partition);
    return replica && replica->role() == raft::Role::kLeader;
  };
  const auto found = std::ranges::find_if(core, leads);
  if (found == core.end()) return std::nullopt;
  const size_t leader = *found;
  core.erase(found);
  NodeReader direct(world, cluster, workload, leader);
  NodeReader forwarded(world, cluster, workload,
                       core[world.random("silent-leader").below(core.size())]);
  if (!direct.read(key) || !cluster.nodes.up(leader)) return std::nullopt;

  SOMETIMES(sim_freezes_a_healed_leader);
  world.pause(cluster.nodes.handle(leader));
  direct.begin(key);
  forwarded.begin(key);
  const auto have_ended = [&] {
    return cluster.run.stuck() || world.stopped() ||
           !(direct.is_waiting() || forwarded.is_waiting());
  };
  size_t overtaking = 0;
  while (overtaking < kOvertakingReadsMax) {
    world.run_until(world.now() + kOvertakingPause);
    if (have_ended()) break;
    const bool is_served =
        std::ranges::any_of(core, leads) &&
        NodeReader(world, cluster, workload, core[overtaking % core.size()]).read(key);
    overtaking = is_served ? overtaking + 1 : 0;
  }
  if (world.paused(cluster.nodes.handle(leader))) world.resume(cluster.nodes.handle(leader));
  if (have_ended()) return std::nullopt;
  return Violation{
      "failover",
      fmt::format(
          "a {} read still waits for the frozen {}, after {} later reads have succeeded\n{}",
          direct.is_waiting() ? "direct" : "forwarded", cluster.nodes[leader].name, overtaking,
          cluster.inspector.describe())};
}

}  // namespace kahuna::sim
