#include "sim/run/runner.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <memory>
#include <numeric>
#include <optional>

#include "kahuna/migrations/founding_level.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "sim/checkers/checker.h"
#include "sim/cluster/checker_clock.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/leaderless_time.h"
#include "sim/cluster/endings/move.h"
#include "sim/cluster/endings/protected_keyspaces.h"
#include "sim/cluster/endings/recover.h"
#include "sim/cluster/endings/restore.h"
#include "sim/faults/fault_plan.h"
#include "sim/faults/spec.h"
#include "sim/run/choices.h"
#include "sim/run/healthy_period.h"
#include "sim/run/history_checks.h"
#include "sim/run/leader_policy.h"
#include "sim/run/pacing.h"
#include "sim/run/runner_liveness.h"
#include "sim/run/witnesses.h"
#include "sim/scenarios/scenario.h"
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

std::vector<FaultRecord> RunReport::happened() const {
  std::vector<FaultRecord> all = fault_log;
  std::erase_if(all, [](const FaultRecord& each) { return !each.has_happened; });
  std::ranges::stable_sort(all, {}, &FaultRecord::at);
  return all;
}
Selection RunReport::issued() const {
  return issued_in(history);
}

std::string RunReport::healthy_line() const {
  if (!healthy) return "";
  std::map<std::string_view, size_t> errors;  // by the limit that explains them
  for (const FailedRequest& request : history.failed_requests())
    if (healthy->covers(request.began, request.ended))
      ++errors[limit_behind(request, history, *healthy).value_or("unexplained")];
  const auto is_inside = [&](const Operation& op) {
    return healthy->covers(op.invoked_at, op.invoked_at);
  };
  std::string text = fmt::format(
      "healthy: from {:.1f}s to {:.1f}s, {} operations", double(healthy->from.nanos()) / 1e9,
      double(healthy->to.nanos()) / 1e9, std::ranges::count_if(history.operations(), is_inside));
  for (const auto& [limit, count] : errors) text += fmt::format(", {} errors: {}", count, limit);
  return text + "\n";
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
constexpr Duration kLevelRiseMax = Duration::seconds(60);  // in a whole, healed cluster
constexpr uint64_t kPeaceWrites = 3;
// Clients go on for so long while a workload has no success after healing.
constexpr Duration kHealedOvertime = Duration::seconds(120);

class Run {
 public:
  explicit Run(const RunOptions& options) : options_(options), spec_(options.seed) {}

  Result<RunReport> run() {
    ASSIGN_OR_RETURN(choices_, draw_choices(options_, spec_, state_));
    reset_probe_hits();
    RETURN_IF_ERROR(build());
    safety_phase();
    if (going()) liveness_phase();
    collect();
    return std::move(report_);
  }

 private:
  Result<> build() {
    world_ = std::make_unique<World>(options_.seed, choices_.world);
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
    cluster_ = std::make_unique<Cluster>(*world_, choices_.cluster, state_);
    clock_watch_ = std::make_unique<ClockWatch>(*world_, *cluster_);
    leaderless_.emplace(*world_, *cluster_, state_.leaderless);
    if (options_.record) recorder_ = std::make_unique<Recorder>(*world_, *cluster_);
    plan_ = std::make_unique<FaultPlan>(*world_, spec_, choices_.faults, cluster_->target,
                                        std::vector{std::string(AimedFaults::kName)});
    if (choices_.aims_faults)
      aimed_ = std::make_unique<AimedFaults>(*world_, spec_, *plan_, cluster_->target);
    pacing_.emplace(choices_.pacing, *world_, *cluster_, state_, *plan_, aimed_.get());
    healthy_.emplace(*world_, *cluster_, state_, choices_);
    cluster_->crashes.hold_points_by(
        [this](std::string_view point, size_t node, bool on) { plan_->hold(point, node, on); });
    if (choices_.faults.has(FaultKind::kRestore)) {
      restore_ = std::make_unique<Restore>(*world_, *cluster_, state_);
      plan_->back_up_by([this] { return restore_->begin_backup(); });
    }
    report_.spec = spec_.describe();
    auto verified = spec_.verify();
    if (!verified) tear_down();
    return verified;
  }

  void tear_down() {
    healthy_.reset();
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
    if (choices_.has_faults_while_founding || (choices_.scenario && choices_.scenario->at_founding))
      cluster_->run_clients();
    else
      begin_in_peace();
    if (!going()) return;
    std::vector<size_t> all(cluster_->nodes.size());
    std::iota(all.begin(), all.end(), 0);
    was_founded_ = cluster_->inspector.all_booted(all);
    pacing_->begin_faults();
    report_.faults_from = world_->now();
    if (choices_.scenario) {
      Stage stage(*world_, *cluster_, state_, *plan_);
      choices_.scenario->play(stage);
      missed_ = stage.missed();
      report_.measured = stage.measured();
      if (!missed_.empty()) missed_state_ = cluster_->inspector.describe();
      stage.finish();
      report_.recording.steps = stage.steps();
      if (!going()) return;
    }
    if (choices_.cluster.upgrades) upgrade(std::min(choices_.upgrade_after, choices_.time));
    if (choices_.cluster.upgrades && choices_.cluster.holds_level) go_back_and_release();
    TrueTime end = world_->now() + choices_.time;
    pacing_->run_under_faults(choices_.time);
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
    booted_at_ = world_->now();
    cluster_->run_clients();
    if (may_lose_a_partition()) work_in_peace();
    if (choices_.peace) world_->run_until(*choices_.peace);
    if (choices_.peace || state_.workload.rate == 0) return;
    world_->run_until(
        [&] {
          return cluster_->run.stuck() || state_.history.counts().writes_done >= kPeaceWrites;
        },
        end);
  }

  bool may_lose_a_partition() const {
    return choices_.cluster.atlas == FaultAtlas::Mode::kOff || choices_.cluster.distrust_tears;
  }

  // No workload might succeed after the first damage.
  void work_in_peace() {
    const Workload drawn = state_.workload;
    pacing_->await_first_successes(kPeaceMax);
    state_.workload.shares = drawn.shares;
    state_.workload.mix = drawn.mix;
  }

  void liveness_phase() {
    if (was_founded_ && booted_at_) report_.healthy = healthy_->end_without_faults(*booted_at_);
    if (!going()) return;
    if (report_.healthy) cluster_->clients.resume();
    cluster_->calm_down();
    report_.healed_from = world_->now();
    // One cut link is survived only by relays, among nodes that are all members and all serve.
    const bool keeps_cut = plan_->has_cut_link() && choices_.cluster.relays &&
                           !cluster_->members.changed() && !cluster_->inspector.is_harmed() &&
                           was_founded_;
    if (keeps_cut) SOMETIMES(sim_link_stays_cut);
    const bool heals_all = choices_.heals_all || keeps_cut || pacing_->lacks_a_success();
    std::vector<size_t> core = draw_core(heals_all);
    for (size_t i = 0; i < cluster_->nodes.size(); ++i)
      if (!std::binary_search(core.begin(), core.end(), i)) cluster_->nodes.freeze(i);
    plan_->begin_liveness(core, keeps_cut);
    if (keeps_cut) spread_leaders();
    pacing_->await_first_successes(kHealedOvertime);
    if (choices_.has_healthy_period && !report_.healthy && !keeps_cut && state_.workload.rate > 0 &&
        core.size() >= cluster_->members.count())
      report_.healthy = healthy_->run_after_healing(core);
    if (!going()) return;
    const bool is_whole = heals_all && !keeps_cut;
    const bool takes_faults = is_whole && choices_.cluster.sessions_spare == 0;
    auto violation = run_liveness(
        *world_, *cluster_, state_, core, choices_.world.network.give_up_max,
        is_whole ? bad_disks() : BadDisks::kNone, takes_faults && choices_.has_silent_leader,
        takes_faults ? choices_.slow_sync : Duration());
    // A scenario may change the policy, pin leaders, or hold the level.
    if (!violation && going() && is_whole && !choices_.scenario && !cluster_->members.changed() &&
        !cluster_->inspector.is_harmed() && serves_all(*cluster_, core)) {
      violation = await_current_level(core);
      if (!violation && going())
        violation = check_leader_policy(*world_, *cluster_, state_, founded_policy(), core);
    }
    if (!violation && going() && (restore_ || choices_.ending != RunEnding::kNone) && !keeps_cut &&
        serves_all(*cluster_, core))
      violation = restore_ ? restore_->run(core) : run_ending(core);
    if (!violation || !going()) return;
    // Damage had no limit: to stop and say so is right, to lie is not.
    const bool stalled = violation->kind == "liveness" || violation->kind == "repair" ||
                         violation->kind == "placement";
    // A lost partition holds up its neighbours, its children and the planner, too.
    if (stalled && cluster_->repartitions() && cluster_->inspector.waits_for_lost_data()) return;
    if (stalled && choices_.cluster.atlas == FaultAtlas::Mode::kOff &&
        cluster_->inspector.reports_damage()) {
      SOMETIMES(sim_stopped_for_damage_without_an_atlas);
      return;
    }
    cluster_->run.report(violation->kind, violation->text);
  }

  // `core` has all members. Unless a hold or an older program prevents it, the level rises.
  std::optional<Violation> await_current_level(const std::vector<size_t>& core) {
    const auto is_older = [this](size_t node) { return cluster_->upgrades.is_older(node); };
    if (!state_.workload.may_lack(kCurrentSemanticLevel) || choices_.cluster.holds_level ||
        std::ranges::any_of(core, is_older))
      return std::nullopt;
    SOMETIMES(sim_awaits_the_current_level);
    const auto has_risen = [this](size_t node) {
      const auto* meta = cluster_->nodes.state(node, PartitionId(0));
      return meta && meta->level() == kCurrentSemanticLevel;
    };
    const auto is_over = [&] {
      return cluster_->run.stuck() || std::ranges::any_of(core, has_risen);
    };
    if (is_over() || world_->run_until(is_over, world_->now() + kLevelRiseMax)) return std::nullopt;
    return Violation{"level", fmt::format("the level did not rise to {} within {}\n{}",
                                          kCurrentSemanticLevel.value(), to_string(kLevelRiseMax),
                                          cluster_->inspector.describe())};
  }

  // The clusters of releases before 0.5.0 spread their leaders.
  placement::Policy founded_policy() const {
    placement::Policy policy = choices_.cluster.repartitions.policy;
    if (!migrations::gathers_leaders(choices_.cluster.founding_level)) policy.gathers = false;
    return policy;
  }

  std::optional<Violation> run_ending(const std::vector<size_t>& core) {
    if (state_.workload.may_lack(kCurrentSemanticLevel)) return std::nullopt;
    OperatorMachine machine(*world_, *cluster_, state_);
    machine.start();
    Result<> result;
    if (choices_.ending == RunEnding::kRecover) {
      if (world_->random("recover-in-pieces").chance(1, 4))
        plan_->hold("small_commit_goes_in_pieces", machine.handle());
      result = end_with_recovery(machine, core);
    } else {
      result = end_with_token_floor(machine, core);
    }
    if (result && choices_.ending == RunEnding::kMove && !state_.authority) {
      seeded_secrets_.emplace(options_.seed);
      const auto disturb = std::bind_front(&Run::disturb_accounts, this, core);
      result = machine.perform(
          [&](Suspend s) { return check_protected_keyspaces(s, machine, disturb); });
    }
    if (result || world_->stopped()) return std::nullopt;
    // The restarts of an ending can bring earlier damage to light.
    return Violation{result.error().code == ErrorCode::kTimeout ? "liveness" : "ending",
                     result.error().text + "\n" + cluster_->inspector.describe()};
  }

  void disturb_accounts(const std::vector<size_t>& core, RandomStream& random) {
    const bool crashes = random.chance(1, 2);
    const size_t victim = core[random.below(core.size())];
    const auto set = [=, this](bool is_on) {
      if (crashes) return is_on ? cluster_->nodes.crash(victim, CrashKind::kProcess) : cluster_->nodes.restart(victim);
      for (const size_t node : core) plan_->hold("accounts_cannot_be_read", node, is_on);
    };
    world_->call_soon([set] { set(true); });
    world_->call_at(world_->now() + Duration::millis(1500), [set] { set(false); });
  }

  BadDisks bad_disks() const {
    if (!choices_.has_bad_disk || choices_.cluster.sessions_spare > 0) return BadDisks::kNone;
    return choices_.cluster.slow_disk.after == Duration() ? BadDisks::kAllButHungStores
                                                          : BadDisks::kAll;
  }

  // Elections favour the nodes that reach all others, and then no request would cross the cut.
  void spread_leaders() {
    pacing_->run_for(Duration::seconds(15));
    size_t node = world_->random("leaders").below(cluster_->nodes.size());
    for (const PartitionId id : cluster_->observers.lineage().living())
      if (going()) cluster_->nodes.move_leader(id, node++ % cluster_->nodes.size());
  }

  std::vector<size_t> draw_core(bool heals_all) {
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
    bool all = heals_all || cluster_->members.changed() ||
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
    for (const auto& [call, times] : state_.requests.counts())
      report_.probes.emplace_back("call:" + call, times);
    std::sort(report_.probes.begin(), report_.probes.end());
    collect_faults();
    report_.spec += pacing_->decisions();
    report_.work = count_work(state_.workload, state_.history, report_.healthy);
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
      report_.faults.push_back({name, choices_.faults.has(static_cast<FaultKind>(kind)),
                                fired == counts.end() ? 0 : fired->second});
    }
    for (const auto& [name, fired] : counts)
      if (name.starts_with("point:")) report_.faults.push_back({name, true, fired});
    report_.faults.push_back({"rot-journal", choices_.cluster.rots > 0, cluster_->disks.rotten()});
    const auto aimed = std::ranges::count(plan_->log(), AimedFaults::kName, &FaultRecord::name);
    report_.faults.push_back(
        {std::string(AimedFaults::kName), choices_.aims_faults, uint64_t(aimed)});
    report_.plan = plan_->describe();
    report_.fault_log = plan_->log();
    report_.fault_log_whole = report_.fault_log.size() < FaultPlan::kLogMax;
  }

  void judge() {
    if (world_->clocks_have_leapt()) state_.history.distrust_clocks();
    if (const auto& violation = cluster_->run.violation())
      return verdict(Verdict::kFail, violation->kind, violation->text);
    if (std::optional<std::string> song = sings()) return verdict(Verdict::kFail, "canary", *song);
    ClockBounds bounds = clock_watch_->bounds(*plan_);
    // A table that is smaller than the writes in flight may refuse the last write of a hand-over.
    constexpr size_t kMetaWritesInFlight = 20;
    if (choices_.cluster.operation_records_max <= kMetaWritesInFlight) bounds.first_failover = {};
    const Judgement found = check_whole_history(state_, bounds);
    if (found.finding != Finding::kViolation && report_.healthy)
      if (const Judgement errors = check_availability(state_.history, *report_.healthy);
          errors.finding == Finding::kViolation)
        return verdict(Verdict::kFail, errors.kind, errors.text);
    if (const auto wait = report_.healthy ? cluster_->observers.waits().check(*report_.healthy) : std::nullopt)
      return verdict(Verdict::kFail, "waits", *wait);
    if (found.finding != Finding::kOk)
      return verdict(found.finding == Finding::kViolation ? Verdict::kFail : Verdict::kUnknown,
                     found.kind, found.text);
    if (!missed_.empty())
      return verdict(Verdict::kUnknown, "vacuous",
                     "the scenario did not get there: " + missed_ + "\n" + missed_state_);
    if (written_ == 0 && state_.workload.rate > 0)
      return verdict(Verdict::kUnknown, "vacuous", "nothing was written in the first phase");
    if (const Work* idle = first_without_success(report_.work);
        idle && choices_.pacing.owes_work && !state_.workload.only)
      verdict(Verdict::kUnknown, "vacuous",
              fmt::format("workload {} has no success in {} attempts (last error: {})",
                          idle->workload, idle->attempts, name_of(idle->last_error)));
  }

  // A made-up violation, by which the tools that look into failures are tested: the run fails when
  // each of these faults struck and each of these arrivals became an operation.
  std::optional<std::string> sings() const {
    if (!choices_.canary) return std::nullopt;
    std::string song = "all listed faults and operations occurred";
    Selection issued = issued_in(state_.history), struck = struck_in(report_.fault_log);
    for (const auto& [name, number] : choices_.canary->items())
      if (!issued.has(name, number) && !struck.has(name, number)) return std::nullopt;
    for (OperationNumber each = 0; each < state_.history.operations().size(); ++each) {
      const Operation& operation = state_.history.operations()[each];
      const bool asked =
          operation.arrival != kNoArrival &&
          choices_.canary->has(fmt::format("c{}", operation.host + 1), operation.arrival);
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
  RunChoices choices_;
  std::string missed_, missed_state_;  // the step that the scenario did not reach; the nodes then
  bool was_founded_ = false;  // when the faults began
  std::optional<TrueTime> booted_at_;  // in a run that begins in peace
  uint64_t written_ = 0;
  std::unique_ptr<World> world_;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<ClockWatch> clock_watch_;
  std::optional<LeaderlessTime> leaderless_;
  std::unique_ptr<Recorder> recorder_;
  std::unique_ptr<Restore> restore_;
  std::optional<Authority> seeded_secrets_;  // in a run without TLS
  std::unique_ptr<FaultPlan> plan_;
  std::unique_ptr<AimedFaults> aimed_;
  std::optional<Pacing> pacing_;
  std::optional<HealthyPhase> healthy_;
};

}  // namespace

Result<RunReport> run_seed(const RunOptions& options) {
  return Run(options).run();
}

}  // namespace kahuna::sim
