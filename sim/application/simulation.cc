#include "sim/application/simulation.h"

#include <fmt/core.h>

#include <algorithm>
#include <numeric>

namespace kahuna::sim {
namespace {

// A crash on request may cut the power. The peers of the process notice that after this time.
constexpr Duration kKeepAlive = Duration::seconds(10);

constexpr Duration kServiceTimeout = Duration::seconds(120);
constexpr uint64_t kHoursMax = 10'000;

ClusterOptions production_cluster(Spec& spec) {
  ClusterOptions options;
  options.nodes = spec.pick("nodes", {{3, 1}});
  options.groups = spec.pick("groups", {{3, 1}});
  if (spec.choice("engine", {{"memory", 1}, {"rocks", 0}}) == "rocks") {
    options.engine = EngineKind::kRocks;
    options.flush_bytes = size_t{64} << 20;
    options.flush_interval = Duration::seconds(60);
  }
  options.event_bytes = spec.pick("event-bytes", {{options.event_bytes, 1}});
  options.operation_records_max =
      std::clamp<size_t>(spec.pick("operation-records-max", {{options.operation_records_max, 1}}),
                         1, options.operation_records_max);
  if (options.operation_records_max < partition::kOperationRecordsMax) options.reply_kept_ms = 0;
  options.segment_bytes = size_t{8} << 20;
  options.http_idle_max = Duration::seconds(180);
  options.relays = true;
  return options;
}

WorldOptions production_world(Spec& spec) {
  WorldOptions options;
  if (spec.choice("net.place", {{"rack", 60}, {"city", 40}}) == "city") {
    options.network.latency_min = Duration::micros(300);
    options.network.latency_max = Duration::millis(3);
  }
  return options;
}

std::vector<size_t> all_nodes(const Cluster& cluster) {
  std::vector<size_t> nodes(cluster.nodes.size());
  std::iota(nodes.begin(), nodes.end(), 0);
  return nodes;
}

bool serves(const Cluster& cluster, const std::vector<size_t>& nodes) {
  if (!cluster.inspector.all_booted(nodes)) return false;
  const std::vector<PartitionId> partitions = cluster.observers.lineage().living();
  const auto has_leader = [&](PartitionId id) {
    return std::ranges::any_of(nodes, [&](size_t node) {
      const raft::Replica* replica = cluster.nodes.replica(node, id);
      return replica && replica->role() == raft::Role::kLeader;
    });
  };
  return std::ranges::all_of(partitions, has_leader);
}

}  // namespace

Simulation::Simulation(const RunOptions& options, Application& application)
    : options_(options), application_(application), spec_(options.seed) {}

Simulation::~Simulation() = default;

Result<RunReport> Simulation::run(const RunOptions& options, Application& application) {
  Simulation simulation(options, application);
  RETURN_IF_ERROR(simulation.build());
  RETURN_IF_ERROR(simulation.play());
  RunReport report = simulation.collect();
  // The test's process comes last, since the others may use its variables.
  for (size_t number = simulation.machines(); number-- > 0;)
    simulation.stop(simulation.machine(number), CrashKind::kProcess);
  RETURN_IF_ERROR(application.end());
  return report;
}

Result<> Simulation::build() {
  if (!options_.scenario.empty() || !options_.workload.empty())
    return kahuna::fail(ErrorCode::kInvalid, "an application takes no --scenario or --workload");
  for (const auto& [name, value] : options_.pins) spec_.pin(name, value);
  const ClusterOptions cluster = production_cluster(spec_);
  if (cluster.nodes < 1 || cluster.nodes > raft::kVotersMax || cluster.groups < 1 ||
      cluster.groups > 64)
    return kahuna::fail(ErrorCode::kInvalid,
                        fmt::format("choose 1 to {} nodes and 1 to 64 groups", raft::kVotersMax));
  hours_ = spec_.pick("hours", {{1, 1}});
  if (hours_ < 1 || hours_ > kHoursMax)
    return kahuna::fail(ErrorCode::kInvalid, fmt::format("choose 1 to {} hours", kHoursMax));
  ASSIGN_OR_RETURN(ApplicationFaults faults, draw_application_faults(spec_, options_.faults));
  start_spread_ = Duration::micros(static_cast<int64_t>(
      spec_.pick("app.start-spread-us", {{0, 40}, {3'000, 35}, {50'000, 25}})));
  world_ = std::make_unique<World>(options_.seed, production_world(spec_));
  world_->stop_at(options_.until);
  if (options_.record_to > 0) world_->trace().record(options_.record_from, options_.record_to);
  state_.workload.clients = 0;
  state_.workload.opens_all_ports = true;
  state_.workload.etcd = {.history_seconds = 3600, .progress_interval = Duration::seconds(600)};
  state_.world = world_.get();
  cluster_ = std::make_unique<Cluster>(*world_, cluster, state_);
  for (NodeHandle node{0}; node.index < world_->nodes(); ++node.index)
    set_application_epoch(*world_, node);
  if (options_.record) recorder_ = std::make_unique<Recorder>(*world_, *cluster_);
  if (!spec_.pinned("fault.clients_too")) spec_.pin("fault.clients_too", "off");
  plan_ = std::make_unique<FaultPlan>(*world_, spec_, faults.of_cluster, cluster_->target,
                                      step_fault_names());
  step_faults_.emplace(*world_, spec_, *plan_, outages_.emplace(*world_),
                       timeline_.emplace(*world_), std::move(faults),
                       [this](Machine& machine) { crash(machine); });
  return spec_.verify();
}

Result<> Simulation::play() {
  cluster_->start();
  if (!await_service()) return {};
  ASSIGN_OR_RETURN(Machine * test, add_machine("test", {.is_spared = true}));
  RETURN_IF_ERROR(application_.begin(*this));
  start(*test);
  const TrueTime end = world_->now() + kLengthMax * static_cast<int64_t>(hours_);
  while (world_->run_until([&] { return cluster_->run.stuck() || is_healing_; }, end) &&
         !world_->stopped()) {
    is_healing_ = false;
    end_faults();
    if (await_service()) world_->in_turn(test->handle(), [&] { application_.on_healed(); });
  }
  if (!world_->stopped())
    fail(fmt::format(
        "timeout: the test has not ended after {} of simulated time; does it wait for ever?",
        hours_ == 1 ? "an hour" : fmt::format("{} hours", hours_)));
  return {};
}

bool Simulation::await_service() {
  const std::vector<size_t> nodes = all_nodes(*cluster_);
  for (const TrueTime end = world_->now() + kServiceTimeout; !world_->stopped();) {
    if (serves(*cluster_, nodes)) return true;
    if (world_->now() >= end)
      cluster_->run.report("liveness",
                           "the healed cluster does not serve\n" + cluster_->inspector.describe());
    world_->run_until(world_->now() + Duration::millis(20));
  }
  return false;
}

Result<Machine*> Simulation::add_machine(std::string name, MachineOptions options) {
  if (machines_.size() == kMachinesMax)
    return kahuna::fail(ErrorCode::kInvalid,
                        fmt::format("a test has at most {} processes", kMachinesMax - 1));
  if (!valid_name(name))
    return kahuna::fail(ErrorCode::kInvalid,
                        "the name of a process has 1 to 64 letters, digits, '-', '_' and '.'");
  bool is_taken = std::ranges::count(machines_, name, &Machine::name) > 0;
  for (NodeHandle node{0}; node.index < world_->nodes(); ++node.index)
    is_taken |= world_->name(node) == name;
  if (is_taken)
    return kahuna::fail(ErrorCode::kInvalid,
                        fmt::format("the name '{}' is taken; give the process another", name));
  return &machines_.emplace_back(*world_, machines_.size(), std::move(name), options,
                                 [this](Machine& machine, const MachineStep& step) {
                                   return step_faults_->on_step(machine, step);
                                 });
}

void Simulation::start(Machine& machine) {
  RandomStream random = world_->random("app.start", starts_++);
  const Duration delay = machine.handle()
                             ? draw(random, Duration::millis(100), Duration::seconds(3))
                             : draw(random, Duration(), start_spread_);
  world_->call_at(world_->now() + delay, [this, &machine] {
    if (machine.is_running()) return;
    machine.start();
    world_->in_turn(machine.handle(), [&] { application_.on_start(machine); });
  });
}

void Simulation::exit(Machine& machine, bool has_failed) {
  ++processes_.attempts;
  processes_.successes += !has_failed;
  world_->call_soon([this, &machine] {
    machine.release();
    stop(machine, CrashKind::kProcess);
  });
}

void Simulation::stop(Machine& machine, CrashKind kind) {
  if (!machine.is_running()) return;
  timeline_->abandon(machine);
  machine.stop(kind, [&] { application_.destroy(machine); });
}

void Simulation::crash(Machine& machine) {
  if (!machine.is_running()) return;
  ++processes_.attempts;
  ++processes_.unknown;
  const bool loses_power = world_->random("app.crash", machine.number()).chance(1, 3);
  stop(machine, loses_power ? CrashKind::kPower : CrashKind::kProcess);
  application_.on_crash(machine);
}

void Simulation::begin_faults() {
  if (std::exchange(has_faults_, true)) return;
  if (faults_from_ == TrueTime()) faults_from_ = world_->now();
  plan_->begin();
  step_faults_->set_active(true);
}

void Simulation::heal() {
  is_healing_ = true;
}

void Simulation::end_faults() {
  const bool was_disturbed = !plan_->log().empty() || outages_->were_any();
  has_faults_ = false;
  healed_from_ = world_->now();
  step_faults_->set_active(false);
  plan_->begin_liveness(all_nodes(*cluster_));
  outages_->end_all();
  if (!was_disturbed) return;
  // Requests that a fault has held back take effect before the test looks at the result.
  world_->run_until(world_->now() + Duration::seconds(2));
  close_half_open_streams();
}

void Simulation::close_half_open_streams() {
  // A turn may add a machine.
  for (size_t number = 0; number < machines_.size(); ++number)
    machines_[number].close_half_open_streams();
}

Result<> Simulation::inject(std::string_view kind, std::string_view target, Duration length) {
  if (kind != "pause" && kind != "cut" && kind != "crash")
    return kahuna::fail(ErrorCode::kInvalid, "the faults on request are pause, cut and crash");
  const auto found = std::ranges::find(machines_, target, &Machine::name);
  Machine* machine = found == machines_.end() ? nullptr : &*found;
  size_t node = 0;
  while (node < cluster_->nodes.size() && cluster_->nodes[node].name != target) ++node;
  if (machine ? machine->number() == 0 : node == cluster_->nodes.size())
    return kahuna::fail(ErrorCode::kInvalid,
                        fmt::format("'{}' is neither a spawned process nor a node", target));
  world_->call_soon([=, this, kind = std::string(kind)] {
    const NodeHandle handle = machine ? machine->handle() : cluster_->nodes.handle(node);
    if (!handle || !world_->running(handle)) return;
    if (kind == "pause") return outages_->pause(handle, length);
    if (kind == "cut") return outages_->cut(handle, length, Direction::kBoth);
    if (machine) {
      world_->call_at(world_->now() + kKeepAlive, [this] { close_half_open_streams(); });
      return crash(*machine);
    }
    cluster_->nodes.crash(node, CrashKind::kProcess);
    outages_->add(handle, length, [this, node] { cluster_->nodes.restart(node); });
  });
  return {};
}

void Simulation::fail(std::string_view text) {
  if (!failure_) failure_ = text;
  world_->stop();
}

RunReport Simulation::collect() {
  RunReport report;
  report.hash = world_->hash();
  report.events = world_->events();
  report.simulated = Duration::nanos(world_->now().nanos());
  report.checkpoints = world_->trace().checkpoints();
  report.records = world_->trace().records();
  report.spec = spec_.describe();
  report.plan = plan_->describe();
  report.fault_log = plan_->log();
  report.faults_from = faults_from_;
  report.healed_from = healed_from_;
  std::map<std::string_view, uint64_t> struck;
  for (const FaultRecord& fault : report.happened()) ++struck[fault.name];
  for (const auto& [name, count] : struck)
    report.faults.push_back({std::string(name), true, count});
  if (recorder_) report.recording = recorder_->take();
  for (const Machine& machine : machines_) report.recording.machines.push_back(machine.name());
  timeline_->write_to(report, /*folds=*/options_.record);
  report.work.push_back(processes_);
  if (const auto& violation = cluster_->run.violation())
    failure_ = fmt::format("Kahuna's own checker '{}': {}", violation->kind, violation->text);
  if (!failure_) return report;
  const size_t end = std::min(failure_->find('\n'), failure_->size());
  report.verdict = Verdict::kFail;
  report.reason = failure_->substr(0, end);
  if (end < failure_->size()) report.details = failure_->substr(end + 1) + "\n";
  report.details += "\n" + timeline_->explain(report);
  return report;
}

}  // namespace kahuna::sim
