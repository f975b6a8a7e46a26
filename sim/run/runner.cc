#include "sim/run/runner.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <numeric>
#include <optional>

#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/cluster/roster.h"
#include "kahuna/raft/configuration.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "sim/checkers/checker.h"
#include "sim/checkers/checker_values.h"
#include "sim/cluster/checker_clock.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/leaderless_time.h"
#include "sim/cluster/restore.h"
#include "sim/contention/workload.h"
#include "sim/etcd/workload.h"
#include "sim/faults/fault_plan.h"
#include "sim/faults/spec.h"
#include "sim/frontends/http/workload.h"
#include "sim/frontends/redis/workload.h"
#include "sim/records/workload.h"
#include "sim/run/pacing.h"
#include "sim/run/runner_liveness.h"
#include "sim/run/witnesses.h"
#include "sim/scenarios/scenario.h"
#include "sim/workloads/family.h"
#include "sim/workloads/focus.h"
#include "sim/workloads/workload.h"
#include "sim/world/world.h"

namespace kahuna::sim {

const char* name_of(Verdict verdict) {
  switch (verdict) {
    case Verdict::kPass: return "PASS";
    case Verdict::kFail: return "FAIL";
    case Verdict::kUnknown: return "UNKNOWN";
  }
  UNREACHABLE("verdict");
}

uint64_t RunReport::faults_fired() const {
  uint64_t sum = 0;
  for (const FaultCount& fault : faults) sum += fault.fired;
  return sum;
}

namespace {

Selection struck_in(const std::vector<FaultRecord>& log) {
  Selection struck;
  for (const FaultRecord& fault : log) struck.add(fault.name, fault.number);
  return struck;
}

Selection issued_in(const History& history) {
  Selection issued;
  for (const Operation& operation : history.operations())
    if (operation.arrival != kNoArrival)
      issued.add(fmt::format("c{}", operation.host + 1), operation.arrival);
  return issued;
}

}  // namespace

Selection RunReport::struck() const {
  return struck_in(fault_log);
}
Selection RunReport::issued() const {
  return issued_in(history);
}

std::string RunReport::last_line(uint64_t seed) const {
  return fmt::format(
      "{} seed={} hash={} sim={:.3f}s wall={:.3f}s events={} ops={} faults={} "
      "splits={} merges={} moves={}",
      name_of(verdict), seed, to_string(hash), double(simulated.nanos()) / 1e9, wall_s, events,
      history.counts().invoked + recording.calls.size(), faults_fired(), repartitions.splits,
      repartitions.merges, repartitions.moves);
}

namespace {

constexpr Duration kPeaceMax = Duration::seconds(60);
constexpr uint64_t kPeaceWrites = 3;
// Clients go on for so long while a workload has no success after healing.
constexpr Duration kHealedOvertime = Duration::seconds(120);

// What a cluster can have of it.
struct Bound {
  std::string_view name;
  uint64_t least, most;
  bool fixed;  // scripts of scenarios name them one by one: it is as the scenario has it
};
constexpr Bound kBounds[] = {{"nodes", 1, node::kNodesMax, true},
                             {"vacancies", 0, node::kNodesMax - 1, true},
                             {"replicas", 0, raft::kVotersMax, false},
                             {"groups", 1, node::kPartitionsMax, true},
                             {"loops", 1, kLoopsMax, false},
                             {"older-level", kFirstSemanticLevel.value(), kCurrentSemanticLevel.value() - 1, false}};

class Run {
 public:
  explicit Run(const RunOptions& options) : options_(options), spec_(options.seed) {}

  Result<RunReport> run() {
    RETURN_IF_ERROR(draw());
    reset_probe_hits();
    RETURN_IF_ERROR(build());
    safety_phase();
    if (going()) liveness_phase();
    collect();
    return std::move(report_);
  }

 private:
  Result<> pin(const std::string& name, const std::string& value) {
    if (name == "secure" && value != "on" && scenario_ && scenario_->spec.contains("secure=on"))
      return fail(ErrorCode::kInvalid, fmt::format("scenario {} needs secure=on", scenario_->name));
    const auto number = parse_number(value);
    for (const Bound& bound : kBounds) {
      if (bound.name != name || !number) continue;
      if (*number < bound.least || *number > bound.most)
        return fail(ErrorCode::kInvalid,
                    fmt::format("{} must be {}..{}, not {}", name, bound.least, bound.most, value));
      const auto pinned = spec_.pinned(name);
      if (bound.fixed && scenario_ && pinned && *parse_number(*pinned) != *number)
        return fail(ErrorCode::kInvalid,
                    fmt::format("scenario {} has {}={}, which cannot be chosen", scenario_->name,
                                name, *pinned));
    }
    spec_.pin(name, value);
    return {};
  }

  Result<> draw() {
    std::string faults = options_.faults;
    if (!options_.scenario.empty()) {
      scenario_ = find_scenario(options_.scenario);
      if (!scenario_)
        return fail(ErrorCode::kInvalid,
                    fmt::format("no scenario '{}'; see kahuna sim --scenarios", options_.scenario));
      RETURN_IF_ERROR(spec_.pin_all(kScenarioSpec));
      RETURN_IF_ERROR(spec_.pin_all(scenario_->spec));
      if (faults.empty()) faults = scenario_->faults.empty() ? "off" : scenario_->faults;
    }
    for (const auto& [name, value] : options_.pins) RETURN_IF_ERROR(pin(name, value));
    const Focus focus = draw_focus(spec_, !options_.workload.empty(), faults);
    if (!scenario_) RETURN_IF_ERROR(pin_prerequisites(spec_, options_.workload, faults));
    if (!scenario_ && options_.workload.empty() && focus == Focus::kNone) http::draw_users(spec_);
    state_.workload = draw_workload(spec_);
    apply_focus(focus, state_.workload);
    if (!options_.workload.empty())
      RETURN_IF_ERROR(restrict_workload(state_.workload, options_.workload));
    if (options_.workload.empty() && !scenario_ && focus != Focus::kDirected)
      drop_workloads_beyond_rate(state_.workload, spec_);
    if (options_.workload.empty() && scenario_)
      for (const Family* family : {records::family(), contention::family()})
        state_.workload.share_of(family) = 0;
    if (spec_.pinned("older-level")) spec_.preset("older-programs", "2");
    RETURN_IF_ERROR(require_level(etcd::family(), {5, 8, 11}));
    // Their checkers describe no earlier release.
    for (const Family* family : {records::family(), contention::family()})
      RETURN_IF_ERROR(require_level(family, {11}));
    if (!scenario_) raise_small_shares(state_.workload);
    etcd::prepare(spec_, state_);
    // For a scenario's own clients.
    if (scenario_ && spec_.flag("all-ports", 0, 100)) {
      state_.workload.opens_all_ports = true;
      if (!state_.workload.etcd)
        state_.workload.etcd = {.history_seconds = 3600, .progress_interval = Duration::seconds(600)};
    }
    cluster_options_ = draw_cluster(spec_);
    if (faults == "off")
      cluster_options_.rots = cluster_options_.crashes_installing =
          cluster_options_.crashes_flushing = cluster_options_.deposed_lose_state =
              cluster_options_.founding_crashes = 0;
    time_ = spec_.duration("time", Duration::seconds(5), Duration::seconds(60));
    upgrade_after_ = spec_.duration_log("upgrade-after", Duration::millis(200), Duration::seconds(8));
    ASSIGN_OR_RETURN(pacing_options_, Pacing::draw(spec_, options_));
    canary_ = spec_.selection("canary");
    if (auto peace = spec_.text("peace")) {
      ASSIGN_OR_RETURN(Duration length, parse_duration(*peace));
      peace_ = TrueTime() + length;
    }
    whole_core_ = spec_.flag("heal-all", 50, 100);
    has_bad_disk_ = spec_.flag("bad-disk", faults.empty() ? 80 : 0, 100);
    has_silent_leader_ = spec_.flag("silent-leader", faults.empty() ? 80 : 0, 100);
    const Duration slow_sync =
        spec_.duration_log("slow-sync", Duration::millis(150), Duration::millis(1500));
    if (spec_.flag("all-disks-slow", faults.empty() ? 50 : 0, 100)) slow_sync_ = slow_sync;
    const Duration lag =
        spec_.duration_log("compaction-lag", Duration::millis(200), Duration::seconds(8));
    if (spec_.flag("compactions-lag", faults.empty() ? 50 : 0, 100))
      cluster_options_.compaction_lag = lag;
    early_ = spec_.flag("faults-while-founding", 2, 100);
    ASSIGN_OR_RETURN(faults_, draw_faults(spec_, faults, http::is_drawn(state_.workload)));
    if (spec_.pinned("fault.aimed.steps")) spec_.preset("fault.aimed", "on");
    aims_faults_ = spec_.flag("fault.aimed", faults.empty() && !faults_.empty() ? 30 : 0, 100);
    const bool is_large = cluster_options_.nodes > raft::kVotersMax;
    cluster_options_.repartitions =
        draw_repartitions(spec_, is_large || faults_.has(FaultKind::kReshape));
    if (is_large && !cluster_options_.repartitions.on)
      return fail(ErrorCode::kInvalid,
                  fmt::format("more than {} nodes need repartitions=on", raft::kVotersMax));
    if (is_large) cluster_options_.older_programs = 0;
    make_room_for_contention();
    cluster_options_.upgrades = !scenario_ && cluster_options_.older_programs > 0 &&
                                state_.workload.total() > state_.workload.mix.total();
    if (!scenario_ && !cluster_options_.upgrades) cluster_options_.holds_level = false;
    if (faults == "off") cluster_options_.repartitions.crashes = 0;
    // Leases rest on the bound; without them clocks may do what they like.
    FaultLimits limits;
    limits.clocks_unbounded = cluster_options_.raft.reads != raft::Reads::kLease;
    limits.drift_ppb_max =
        limits.clocks_unbounded ? 200'000'000 : cluster_options_.raft.clock_drift_ppm_max * 1000;
    cluster_options_.keep_images = faults_.has(FaultKind::kRollBack);
    world_options_ = draw_world(spec_, faults_, limits);
    redis::prepare(spec_, state_, faults_, world_options_,
                   cluster_options_.engine == EngineKind::kRocks);
    records::prepare(spec_, state_);
    contention::prepare(spec_, state_,
                        focus == Focus::kContention && faults == "off" && faults_.empty());
    fit_to_world(cluster_options_, state_.workload, world_options_);
    return {};
  }

  // Limits the level of an older program to those that allow the workload. A pinned one leaves it out.
  Result<> require_level(const Family* family, const std::vector<uint64_t>& levels) {
    uint32_t& share = state_.workload.share_of(family);
    if (share == 0) return {};
    spec_.preset("older-level", std::to_string(levels[spec_.stream("older-level").below(levels.size())]));
    if (parse_number(spec_.pinned("older-level").value_or("")).value_or(levels[0]) >= levels[0]) return {};
    share = 0;
    const auto focus = spec_.pinned("focus");
    if (options_.workload.empty() && focus != family->name() && focus != "shared-keys") return {};
    return fail(ErrorCode::kInvalid,
                fmt::format("the workload {} needs older-level={} or higher", family->name(), levels[0]));
  }

  // Its many clients would shut out other workloads under small limits. A run that names the workload
  // gets another cluster.
  void make_room_for_contention() {
    uint32_t& share = state_.workload.share_of(contention::family());
    ClusterOptions& cluster = cluster_options_;
    if (share > 0 && !options_.workload.empty())
      cluster.sessions_spare = 0;
    else if (cluster.sessions_spare > 0 || cluster.requests_max < ClusterOptions().requests_max)
      share = 0;
  }

  Result<> build() {
    world_ = std::make_unique<World>(options_.seed, world_options_);
    world_->stop_at(options_.until);
    if (state_.workload.secure) state_.authority = std::make_shared<Authority>(options_.seed);
    if (options_.record_to > 0) world_->trace().record(options_.record_from, options_.record_to);
    state_.true_time = [](void* world) {
      return Time::from_nanos(static_cast<World*>(world)->now().nanos());
    };
    state_.fastest_clock = [](void* world) { return static_cast<World*>(world)->fastest_clock(); };
    state_.true_time_context = state_.world = world_.get();
    state_.monitor = [world = world_.get()](const Stream& stream) {
      return [world, id = SimNetwork::id_of(stream)] {
        const std::optional<uint32_t> peer = world->network().reachable_peer(id);
        return peer && !world->paused({*peer});
      };
    };
    cluster_ = std::make_unique<Cluster>(*world_, cluster_options_, state_);
    clock_watch_ = std::make_unique<ClockWatch>(*world_, *cluster_);
    leaderless_.emplace(*world_, *cluster_, state_.leaderless);
    if (options_.record) recorder_ = std::make_unique<Recorder>(*world_, *cluster_);
    plan_ = std::make_unique<FaultPlan>(*world_, spec_, faults_, cluster_->target,
                                        std::vector{std::string(AimedFaults::kName)});
    if (aims_faults_) aimed_ = std::make_unique<AimedFaults>(*world_, spec_, *plan_, cluster_->target);
    pacing_options_.owes_work = owes_work();
    pacing_.emplace(pacing_options_, *world_, *cluster_, state_, *plan_, aimed_.get());
    cluster_->crashes.hold_points_by(
        [this](std::string_view point, size_t node, bool on) { plan_->hold(point, node, on); });
    if (faults_.has(FaultKind::kRestore)) {
      restore_ = std::make_unique<Restore>(*world_, *cluster_, state_);
      plan_->back_up_by([this] { return restore_->begin_backup(); });
    }
    report_.spec = spec_.describe();
    auto verified = spec_.verify();
    if (!verified) tear_down();
    return verified;
  }

  void tear_down() {
    pacing_.reset();
    aimed_.reset();
    plan_.reset();
    restore_.reset();
    recorder_.reset();
    clock_watch_.reset();
    leaderless_.reset();
    cluster_.reset();
    world_.reset();
  }

  bool going() const { return !cluster_->run.violation() && !world_->stopped(); }

  void safety_phase() {
    cluster_->start();
    if (early_ || (scenario_ && scenario_->at_founding))
      cluster_->run_clients();
    else
      begin_in_peace();
    if (!going()) return;
    std::vector<size_t> all(cluster_->nodes.size());
    std::iota(all.begin(), all.end(), 0);
    was_founded_ = cluster_->inspector.all_booted(all);
    pacing_->begin_faults();
    report_.faults_from = world_->now();
    if (scenario_) {
      Stage stage(*world_, *cluster_, state_, *plan_);
      scenario_->play(stage);
      missed_ = stage.missed();
      report_.measured = stage.measured();
      if (!missed_.empty()) missed_state_ = cluster_->inspector.describe();
      stage.finish();
      report_.recording.steps = stage.steps();
      if (!going()) return;
    }
    if (cluster_options_.upgrades) upgrade(std::min(upgrade_after_, time_));
    if (cluster_options_.upgrades && cluster_options_.holds_level) go_back_and_release();
    TrueTime end = world_->now() + time_;
    pacing_->run_under_faults(time_);
    // Faults may keep a cluster from being founded, or from serving, for long: wait for some work.
    // The history does not list the writes of model tests.
    for (const Work& work : count_work(state_.workload, state_.history))
      if (work.workload == "models") written_ = work.successes;
    if (going() && state_.workload.rate > 0 && written_ == 0)
      world_->run_until(
          [&] { return cluster_->run.stuck() || state_.history.counts().writes_done > 0; },
          end + kPeaceMax * 6);
    written_ += state_.history.counts().writes_done;
  }

  void upgrade(Duration after) {
    pacing_->run_for(after);
    if (!going()) return;
    cluster_->upgrades.upgrade();
    plan_->restart_all(world_->random("upgrade"));
    // The rolling restart leaves out a node that is paused.
    pacing_->run_for(Duration::seconds(1) * static_cast<int64_t>(cluster_->nodes.size()));
    if (going()) cluster_->upgrades.finish_upgrade();
  }

  void go_back_and_release() {
    pacing_->run_for(Duration::seconds(2));
    if (going() && cluster_->upgrades.downgrade()) {
      plan_->restart_all(world_->random("downgrade"));
      upgrade(Duration::seconds(2) * static_cast<int64_t>(cluster_->nodes.size()));
    }
    if (going()) cluster_->upgrades.release_level();
  }

  // A scenario proves its own steps.
  bool owes_work() const { return !scenario_ && state_.workload.rate > 0; }

  // A cluster that was never founded shows nothing: most runs let it begin in peace, until clients
  // have written a little. What goes wrong all the time (lost frames, slow disks) does so then,
  // too.
  void begin_in_peace() {
    std::vector<size_t> all(cluster_->nodes.size());
    for (size_t i = 0; i < all.size(); ++i) all[i] = i;
    TrueTime end = world_->now() + kPeaceMax;
    world_->run_until([&] { return cluster_->run.stuck() || cluster_->inspector.all_booted(all); },
                      end);
    if (!going()) return;
    cluster_->run_clients();
    if (may_lose_a_partition() && !cluster_options_.upgrades) work_in_peace();
    if (peace_) world_->run_until(*peace_);
    const bool awaits_upgrade = cluster_options_.upgrades && state_.workload.mix.set == 0;
    if (peace_ || state_.workload.rate == 0 || awaits_upgrade) return;
    world_->run_until(
        [&] {
          return cluster_->run.stuck() || state_.history.counts().writes_done >= kPeaceWrites;
        },
        end);
  }

  bool may_lose_a_partition() const {
    return cluster_options_.atlas == FaultAtlas::Mode::kOff || cluster_options_.distrust_tears;
  }

  // No workload might succeed after the first damage.
  void work_in_peace() {
    const Workload drawn = state_.workload;
    pacing_->await_first_successes(kPeaceMax);
    state_.workload.shares = drawn.shares;
    state_.workload.mix = drawn.mix;
  }

  void liveness_phase() {
    cluster_->calm_down();
    report_.healed_from = world_->now();
    // One cut link is survived only by relays, among nodes that are all members and all serve.
    const bool keeps_cut = plan_->has_cut_link() && cluster_options_.relays &&
                           cluster_options_.older_programs == 0 && !cluster_->members.changed() &&
                           !cluster_->inspector.is_harmed() && was_founded_;
    if (keeps_cut) SOMETIMES(sim_link_stays_cut);
    whole_core_ = whole_core_ || keeps_cut || pacing_->lacks_a_success();
    std::vector<size_t> core = draw_core();
    for (size_t i = 0; i < cluster_->nodes.size(); ++i)
      if (!std::binary_search(core.begin(), core.end(), i)) cluster_->nodes.freeze(i);
    plan_->begin_liveness(core, keeps_cut);
    if (keeps_cut) spread_leaders();
    pacing_->await_first_successes(kHealedOvertime);
    if (!going()) return;
    auto violation =
        run_liveness(*world_, *cluster_, state_, core, world_options_.network.give_up_max,
                     whole_core_ && !keeps_cut ? bad_disks() : BadDisks::kNone,
                     whole_core_ && !keeps_cut && has_silent_leader_ &&
                         cluster_options_.sessions_spare == 0,
                     whole_core_ && !keeps_cut && cluster_options_.sessions_spare == 0 ? slow_sync_
                                                                                       : Duration());
    if (!violation && going() && restore_ && !keeps_cut && serves_all(*cluster_, core))
      violation = restore_->run(core);
    if (!violation || !going()) return;
    // Damage had no limit: to stop and say so is right, to lie is not.
    const bool stalled = violation->kind == "liveness" || violation->kind == "repair" ||
                         violation->kind == "placement";
    // A lost partition holds up its neighbours, its children and the planner, too.
    if (stalled && cluster_->repartitions() && cluster_->inspector.waits_for_lost_data()) return;
    if (stalled && cluster_options_.atlas == FaultAtlas::Mode::kOff &&
        cluster_->inspector.reports_damage()) {
      SOMETIMES(sim_stopped_for_damage_without_an_atlas);
      return;
    }
    cluster_->run.report(violation->kind, violation->text);
  }

  BadDisks bad_disks() const {
    if (!has_bad_disk_ || cluster_options_.older_programs > 0 || cluster_options_.sessions_spare > 0)
      return BadDisks::kNone;
    return cluster_options_.slow_disk.after == Duration() ? BadDisks::kAllButHungStores : BadDisks::kAll;
  }

  // Elections favour the nodes that reach all others, and then no request would cross the cut.
  void spread_leaders() {
    pacing_->run_for(Duration::seconds(15));
    size_t node = world_->random("leaders").below(cluster_->nodes.size());
    for (const PartitionId id : cluster_->observers.lineage().living())
      if (going()) cluster_->nodes.move_leader(id, node++ % cluster_->nodes.size());
  }

  std::vector<size_t> draw_core() {
    RandomStream random = world_->random("core");
    std::vector<size_t> nodes;
    for (size_t i = 0; i < cluster_->nodes.size(); ++i)
      if (!cluster_->members[i].vacant) nodes.push_back(i);
    for (size_t i = nodes.size(); i-- > 1;) std::swap(nodes[i], nodes[random.below(i + 1)]);
    // Those that forgot make no quorum.
    std::stable_partition(nodes.begin(), nodes.end(),
                          [&](size_t node) { return !cluster_->disks[node].forgot; });
    size_t quorum = nodes.size() / 2 + 1;
    // Those left out may be the members of a group; one whose disk is damaged may yet refuse to
    // start.
    bool all = whole_core_ || cluster_->members.changed() ||
               cluster_->observers.applied_entries() == 0 || cluster_->disks.is_damaged() ||
               cluster_->inspector.has_garbled_log();
    if (cluster_->repartitions()) {  // each group must keep a quorum
      all |= !cluster_->inspector.can_spare_a_node() || cluster_->inspector.is_harmed();
      quorum = std::max(quorum, nodes.size() - 1);
    }
    nodes.resize(all ? nodes.size() : random.between(quorum, nodes.size()));
    std::sort(nodes.begin(), nodes.end());
    return nodes;
  }

  // --- judgement ---

  void collect() {
    report_.hash = world_->hash();
    report_.events = world_->events();
    report_.simulated = Duration::nanos(world_->now().nanos());
    report_.checkpoints = world_->trace().checkpoints();
    report_.records = world_->trace().records();
    for (ProbeSite* site = first_probe_site(); site; site = site->next)
      report_.probes.emplace_back(site->name, site->hits.load());
    std::sort(report_.probes.begin(), report_.probes.end());
    collect_faults();
    report_.spec += pacing_->decisions();
    report_.work = count_work(state_.workload, state_.history);
    report_.repartitions = cluster_->observers.lineage().counts();
    if (recorder_) {
      auto steps = std::move(report_.recording.steps);
      report_.recording = recorder_->take();
      report_.recording.steps = std::move(steps);
    }
    report_.stopped = world_->stopped() && !cluster_->run.violation();
    if (report_.stopped)
      report_.details = cluster_->inspector.describe();
    else
      judge();
    tear_down();
    report_.history = std::move(state_.history);
  }

  void collect_faults() {
    std::map<std::string, uint64_t> counts = plan_->counts();
    for (size_t kind = 0; kind < kFaultKinds; ++kind) {
      std::string name(name_of(static_cast<FaultKind>(kind)));
      auto fired = counts.find(name);
      report_.faults.push_back({name, faults_.has(static_cast<FaultKind>(kind)),
                                fired == counts.end() ? 0 : fired->second});
    }
    for (const auto& [name, fired] : counts)
      if (name.starts_with("point:")) report_.faults.push_back({name, true, fired});
    report_.faults.push_back({"rot-journal", cluster_options_.rots > 0, cluster_->disks.rotten()});
    const auto aimed = std::ranges::count(plan_->log(), AimedFaults::kName, &FaultRecord::name);
    report_.faults.push_back({std::string(AimedFaults::kName), aims_faults_, uint64_t(aimed)});
    report_.plan = plan_->describe();
    report_.fault_log = plan_->log();
    report_.fault_log_whole = report_.fault_log.size() < FaultPlan::kLogMax;
  }

  void judge() {
    if (world_->clocks_have_leapt()) state_.history.distrust_clocks();
    if (cluster_->run.violation()) {
      verdict(Verdict::kFail, cluster_->run.violation()->kind, cluster_->run.violation()->text);
      return;
    }
    if (std::optional<std::string> song = sings()) return verdict(Verdict::kFail, "canary", *song);
    CheckerOptions checker;
    // Below level 6 a page of a split bucket is only a snapshot.
    for (const auto& [id, life] : cluster_->observers.lineage().lives())
      if (state_.workload.may_lack(kConfirmLevel)) checker.boundaries.push_back(life.range().start);
    Judgement registers = state_.workload.door == Door::kRedis
                              ? check_values(state_.history)
                              : check_registers(state_.history, checker);
    if (registers.finding == Finding::kViolation)
      return verdict(Verdict::kFail, registers.kind, registers.text);
    Judgement stamps = check_stamps(state_.history);
    if (stamps.finding == Finding::kViolation)
      return verdict(Verdict::kFail, stamps.kind, stamps.text);
    ClockBounds bounds = clock_watch_->bounds(*plan_);
    // A table that is smaller than the writes in flight may refuse the last write of a hand-over.
    constexpr size_t kMetaWritesInFlight = 20;
    if (cluster_options_.operation_records_max <= kMetaWritesInFlight) bounds.first_failover = {};
    if (const Judgement clock = check_clock(state_.history, bounds);
        clock.finding == Finding::kViolation)
      return verdict(Verdict::kFail, clock.kind, clock.text);
    for (const Family* family : families()) {
      const Judgement judgement = family->check(state_.history);
      if (judgement.finding == Finding::kViolation)
        return verdict(Verdict::kFail, judgement.kind, judgement.text);
      if (judgement.finding == Finding::kUndecided)
        return verdict(Verdict::kUnknown, judgement.kind == "vacuous" ? "vacuous" : "undecided",
                       std::string(family->name()));
    }
    if (registers.finding == Finding::kUndecided)
      return verdict(Verdict::kUnknown, "undecided", registers.text);
    if (!missed_.empty())
      return verdict(Verdict::kUnknown, "vacuous",
                     "the scenario did not get there: " + missed_ + "\n" + missed_state_);
    if (written_ == 0 && state_.workload.rate > 0)
      return verdict(Verdict::kUnknown, "vacuous", "nothing was written in the first phase");
    if (const Work* idle = first_without_success(report_.work);
        idle && owes_work() && !state_.workload.only)
      verdict(Verdict::kUnknown, "vacuous",
              fmt::format("workload {} has no success in {} attempts (last error: {})",
                          idle->workload, idle->attempts, name_of(idle->last_error)));
  }

  // A made-up violation, by which the tools that look into failures are tested: the run fails when
  // each of these faults struck and each of these arrivals became an operation.
  std::optional<std::string> sings() const {
    if (!canary_) return std::nullopt;
    std::string song = "all listed faults and operations occurred";
    Selection issued = issued_in(state_.history), struck = struck_in(report_.fault_log);
    for (const auto& [name, number] : canary_->items())
      if (!issued.has(name, number) && !struck.has(name, number)) return std::nullopt;
    for (OperationNumber each = 0; each < state_.history.operations().size(); ++each) {
      const Operation& operation = state_.history.operations()[each];
      const bool asked = operation.arrival != kNoArrival &&
                         canary_->has(fmt::format("c{}", operation.host + 1), operation.arrival);
      if (asked) song += "\n" + state_.history.describe(each);
    }
    return song;
  }

  void verdict(Verdict verdict, const std::string& kind, std::string text) {
    text += requests_of_witnesses(text, state_.history, state_.requests);
    report_.verdict = verdict;
    size_t end = text.find('\n');
    report_.reason = kind + ": " + text.substr(0, end);
    report_.details = end == std::string::npos ? "" : text.substr(end + 1);
  }

  const RunOptions& options_;
  Spec spec_;
  RunReport report_;
  WorkloadState state_;
  ClusterOptions cluster_options_;
  FaultSet faults_;
  WorldOptions world_options_;
  Duration time_, upgrade_after_;
  Pacing::Options pacing_options_;
  std::optional<TrueTime>
      peace_;  // when the faults begin; none: when clients have written a little
  std::optional<Selection> canary_;
  const Scenario* scenario_ = nullptr;
  std::string missed_, missed_state_;  // the step that the scenario did not reach; the nodes then
  bool whole_core_ = false;
  bool has_bad_disk_ = false;  // in the second phase
  bool has_silent_leader_ = false;  // likewise
  Duration slow_sync_;              // likewise, of every disk
  bool early_ = false;
  bool aims_faults_ = false;
  bool was_founded_ = false;  // when the faults began
  uint64_t written_ = 0;
  std::unique_ptr<World> world_;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<ClockWatch> clock_watch_;
  std::optional<LeaderlessTime> leaderless_;
  std::unique_ptr<Recorder> recorder_;
  std::unique_ptr<Restore> restore_;
  std::unique_ptr<FaultPlan> plan_;
  std::unique_ptr<AimedFaults> aimed_;
  std::optional<Pacing> pacing_;
};

}  // namespace

Result<RunReport> run_seed(const RunOptions& options) {
  if (!options.mutant.empty()) {
#ifdef KAHUNA_MUTANTS
    set_active_mutant(options.mutant);
#else
    return fail(ErrorCode::kInvalid,
                "--mutant needs a build with planted bugs: cmake --preset mutants");
#endif
  }
  return Run(options).run();
}

}  // namespace kahuna::sim
