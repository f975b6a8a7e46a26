#include "bench/cost/cluster.h"

#include <algorithm>

#include "bench/cost/counted_engine.h"
#include "bench/cost/counted_host.h"
#include "bench/cost/counts.h"
#include "kahuna/cli/server/memory.h"
#include "kahuna/cli/server/options.h"
#include "kahuna/engine/rocks_engine.h"
#include "kahuna/gateway/native/native.h"
#include "kahuna/gateway/redis/server.h"
#include "kahuna/partition/format/map.h"
#include "sim/world/sim_disk_sync.h"

namespace kahuna::cost {
namespace {

constexpr uint16_t kNativePort = 2073, kRedisPort = 6379;
constexpr size_t kMemoryBytes = size_t{1} << 30;
// Each client begins one call a tick, which makes 12,800 calls a second.
constexpr Duration kTick = Duration::millis(5);
// Longer than the calls of a round take, so that a round ends with its only flush.
constexpr Duration kFlushInterval = Duration::millis(200);
// Steps of the setup end at multiples of this, so a round has the same periodic work with any seed.
constexpr Duration kSetupInterval = Duration::seconds(3);
constexpr Duration kWaitMax = Duration::seconds(60);

std::string name_of_server(size_t index) {
  return "n" + std::to_string(index + 1);
}

sim::WorldOptions constant_world() {
  sim::WorldOptions world;
  world.network.latency_min = world.network.latency_max = Duration::micros(100);
  world.network.jitter_percent = world.network.tail = world.network.ns_per_kib = 0;
  world.network.silent_refuse = 0;
  world.network.window_bytes = 4 << 20;
  world.disk.read_max = world.disk.read_min;
  world.disk.write_max = world.disk.write_min;
  world.disk.sync_max = world.disk.sync_min;
  world.disk.per_kib = Duration();
  world.disk.tail = 0;
  world.clock = {.wall_skew_max = Duration(), .drift_ppb_max = 0};
  // As in a real loop, one turn takes all inputs that are ready, and posted tasks run in order.
  world.scheduler = {.batch = 1'000'000, .batch_max = Duration(), .fifo = true};
  world.scheduler.offload_max = world.scheduler.offload_min;
  return world;
}

// This function and the next follow node_options() of kahuna/main/server.cc.
node::Options production_options() {
  const cli::ServerOptions defaults;
  const cli::MemoryShares memory = cli::share_memory(kMemoryBytes, 1);
  node::Options options;
  options.open_door = gateway::open_native;
  options.journal.direct = true;
  options.partitions = kPartitions;
  options.replicas = defaults.replicas;
  options.request_memory_bytes = memory.requests;
  options.cache_bytes = memory.keys;
  options.ephemeral_bytes = memory.ephemeral;
  options.event_bytes = memory.events;
  options.save_bytes = memory.unsaved;
  options.flush_bytes = std::min(defaults.flush_bytes, memory.unflushed_log);
  options.log_keep_total_bytes = memory.kept_log;
  options.limits.heads_max = SIZE_MAX;
  options.limits.revisions = defaults.revisions;
  options.retention = defaults.retention;
  options.raft.election_timeout_min = defaults.election_timeout_min;
  options.raft.election_timeout_max = defaults.election_timeout_max;
  options.raft.heartbeat_interval = defaults.heartbeat_interval;
  if (defaults.reads == "lease") options.raft.reads = raft::Reads::kLease;
  return options;
}

engine::RocksOptions rocks_options(const std::string& dir, engine::SyncFileSystem& files) {
  const cli::MemoryShares memory = cli::share_memory(kMemoryBytes, 1);
  return {.dir = dir,
          .simulated = &files,
          .block_cache_bytes = memory.block_cache,
          .write_buffer_bytes = memory.write_buffer,
          .level0_tables = 40};  // no compaction falls into a round by chance
}

class MessageCounter final : public node::Observer {
  void on_send(const raft::Replica&, const raft::Message&) override {
    add(counts.raft_messages, 1);
  }
  bool checks_invariants() const override { return false; }  // as in production
  void on_step(const raft::Replica&) override {}
  void on_apply(NodeId, PartitionId, const raft::Entry&, const partition::Reply&,
                const partition::StateMachine&) override {}
};
MessageCounter message_counter;

}  // namespace

Cluster::Cluster(const Operation& operation, Role role, uint64_t seed)
    : operation_(operation),
      role_(role == Role::kAll ? operation.role : role),
      world_(seed, constant_world()) {
  CHECK_EQ(operation.calls % kClients, 0u);
  for (size_t i = 0; i < servers_.size(); ++i)
    servers_[i].machine = world_.add_node(name_of_server(i));
  client_machine_ = world_.add_node("clients", {.client = true});
  for (size_t i = 0; i < servers_.size(); ++i) start_server(i);
  start_clients();
}

Cluster::~Cluster() {
  world_.crash(client_machine_, sim::CrashKind::kProcess, [this] {
    fibers_.reset();
    clients_.clear();
    redis_.clear();
  });
  for (Server& server : servers_)
    world_.crash(server.machine, sim::CrashKind::kProcess, [&] { server.node.reset(); });
}

void Cluster::start_server(size_t index) {
  Server& server = servers_[index];
  Host& simulated = world_.start(server.machine);
  // Heartbeats are aligned to this clock, whose origin is otherwise random.
  world_.clock(server.machine).restart(world_.now(), Duration::seconds(86'400).nanos());
  if (role_ == Role::kAll || index == (role_ == Role::kLeader ? 0 : 1))
    server.counted_host = counted_host(simulated);
  server.files = uncounted_files(std::make_unique<sim::SimSyncFileSystem>(world_, server.machine));

  node::Options options = production_options();
  options.flush_interval = kFlushInterval;
  options.name = name_of_server(index);
  options.listen = {options.name, kNativePort};
  for (size_t i = 0; i < servers_.size(); ++i)
    options.founders.push_back({name_of_server(i), {name_of_server(i), kNativePort}});
  options.fronts.push_back(gateway::redis::open_redis({options.name, kRedisPort}));
  options.open_engine = [&server](Suspend s, Host& host, Fibers& fibers, const std::string& dir) {
    auto opened = engine::open_rocks_engine(s, host, fibers, rocks_options(dir, *server.files));
    if (!opened) return opened;
    server.engine = opened->get();
    *opened = counted_engine(std::move(*opened));
    return opened;
  };
  server.node = node::Node::start(
      server.counted_host ? *server.counted_host : simulated, std::move(options),
      [this](Error error) { outcome_ = fail(std::move(error)); }, &message_counter);
}

void Cluster::start_clients() {
  Host& host = world_.start(client_machine_);
  fibers_ = std::make_unique<Fibers>(*host.clock, *host.scheduler);
  for (size_t i = 0; i < kClients; ++i) {
    const std::string server = name_of_server(place_of(i));
    clients_.push_back(
        client::Client::create(host, {.endpoints = {{server, kNativePort}}, .entity = i}));
    redis_.emplace_back(*host.network, Address{server, kRedisPort});
  }
}

Result<> Cluster::warm_up() {
  RETURN_IF_ERROR(wait_for("the servers to start", [this] {
    return std::ranges::all_of(servers_, [](const Server& each) { return each.node->booted(); });
  }));
  // Elections end at random times. The second move starts all heartbeats at a fixed time.
  for (const size_t shift : {1, 0}) {
    RETURN_IF_ERROR(wait_for("the leaders to move", [&] { return place_leaders(shift); }));
    const int64_t interval = kSetupInterval.nanos();
    world_.run_until(world_.now() + Duration::nanos(interval - world_.now().nanos() % interval));
  }
  RETURN_IF_ERROR(run_and_flush(operation_.prepare ? operation_.prepare : operation_.run, 0));
  return run_and_flush(operation_.run, 0);
}

Result<> Cluster::run_counted_round() {
  return run_and_flush(operation_.run, 1);
}

Result<> Cluster::verify() {
  for (const partition::Descriptor& founded : partition::founding_descriptors(kPartitions)) {
    const size_t place = place_of(founded.id.value());
    if (!leads(place, founded.id) ||
        servers_[place].node->state(founded.id)->descriptor() != founded)
      return fail(ErrorCode::kInvalid, "a partition has changed its leader or its range");
  }
  return operation_.verify ? run_calls(operation_.verify, 1) : Result<>();
}

size_t Cluster::place_of(size_t number) const {
  return role_ == Role::kAll ? number % servers_.size() : 0;
}

bool Cluster::leads(size_t server, PartitionId id) const {
  const raft::Replica* replica = servers_[server].node->replica(id);
  return replica && replica->role() == raft::Role::kLeader;
}

bool Cluster::place_leaders(size_t shift) {
  bool all_placed = true;
  for (size_t number = 0; number <= kPartitions; ++number) {
    const PartitionId id(number);
    const size_t place = (place_of(number) + shift) % servers_.size();
    if (leads(place, id)) continue;
    all_placed = false;
    const NodeId target = servers_[place].node->id();
    for (Server& server : servers_)
      world_.in_turn(server.machine, [&] { server.node->move_leader(id, target); });
  }
  return all_placed;
}

// The meta partition, number 0, holds no keys of clients.
bool Cluster::is_flushed() const {
  for (size_t number = 1; number <= kPartitions; ++number) {
    const PartitionId id(number);
    const Index last = servers_[place_of(number)].node->replica(id)->status().last.index;
    for (const Server& server : servers_) {
      const auto flushed = server.engine->flushed().find(id);
      if (flushed == server.engine->flushed().end() || flushed->second.index < last) return false;
    }
  }
  return true;
}

Result<> Cluster::run_calls(Step step, size_t round) {
  for (size_t first = 0; first < operation_.calls; first += kClients) {
    open_calls_ = kClients;
    for (size_t i = 0; i < kClients; ++i)
      fibers_->spawn("call", [this, step, round, first, i](Suspend s) {
        Host& host = world_.host(client_machine_);
        Result<> outcome = step(s, {operation_, round, first + i, host, *clients_[i], redis_[i]});
        if (!outcome) outcome_ = std::move(outcome);
        --open_calls_;
      });
    RETURN_IF_ERROR(wait_for("replies", [this] { return open_calls_ == 0; }));
  }
  return {};
}

Result<> Cluster::run_and_flush(Step step, size_t round) {
  RETURN_IF_ERROR(run_calls(step, round));
  return wait_for("a flush", [this] { return is_flushed(); });
}

Result<> Cluster::wait_for(const char* goal, const std::function<bool()>& is_reached) {
  for (const sim::TrueTime end = world_.now() + kWaitMax; world_.now() < end;) {
    world_.run_until(world_.now() + kTick);
    if (!outcome_ || is_reached()) return outcome_;
  }
  return fail(ErrorCode::kTimeout, std::string("timed out waiting for ") + goal);
}

}  // namespace kahuna::cost
