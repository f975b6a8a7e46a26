#include "sim/run/choices.h"

#include <fmt/core.h>

#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/cluster/roster.h"
#include "kahuna/raft/configuration.h"
#include "sim/contention/workload.h"
#include "sim/etcd/workload.h"
#include "sim/frontends/http/workload.h"
#include "sim/frontends/redis/workload.h"
#include "sim/records/workload.h"
#include "sim/workloads/family.h"
#include "sim/workloads/focus.h"

namespace kahuna::sim {
namespace {

// The range of a choice that a cluster can have.
struct Bound {
  std::string_view name;
  uint64_t least, most;
  bool fixed;  // a scenario's value cannot be changed, since its script names each item
};
constexpr Bound kBounds[] = {{"nodes", 1, node::kNodesMax, true},
                             {"vacancies", 0, node::kNodesMax - 1, true},
                             {"replicas", 0, raft::kVotersMax, false},
                             {"groups", 1, node::kPartitionsMax, true},
                             {"loops", 1, kLoopsMax, false},
                             {"founding-level", 0, kCurrentSemanticLevel.value(), false}};

class ChoiceDraws {
 public:
  ChoiceDraws(const RunOptions& options, Spec& spec, WorkloadState& state)
      : options_(options), spec_(spec), state_(state), fault_list_(options.faults) {}

  Result<RunChoices> draw() {
    RETURN_IF_ERROR(pin_options());
    const Focus focus = draw_focus(spec_, !options_.workload.empty(), fault_list_);
    RETURN_IF_ERROR(draw_workloads(focus));
    run_.cluster = draw_cluster(spec_);
    RETURN_IF_ERROR(draw_phases());
    RETURN_IF_ERROR(draw_fault_kinds());
    RETURN_IF_ERROR(fit_cluster());
    draw_machines();
    fit_downtime();
    redis::prepare(spec_, state_, run_.faults, run_.world,
                   run_.cluster.engine == EngineKind::kRocks);
    records::prepare(spec_, state_);
    contention::prepare(spec_, state_,
                        focus == Focus::kContention && fault_list_ == "off" && run_.faults.empty());
    if (run_.has_no_faults) state_.healthy_from = Time();
    fit_to_world(run_.cluster, state_.workload, run_.world);
    return std::move(run_);
  }

 private:
  Result<> pin_options() {
    if (!options_.scenario.empty()) {
      run_.scenario = find_scenario(options_.scenario);
      if (!run_.scenario)
        return fail(ErrorCode::kInvalid,
                    fmt::format("no scenario '{}'; see kahuna sim --scenarios", options_.scenario));
      RETURN_IF_ERROR(spec_.pin_all(kScenarioSpec));
      RETURN_IF_ERROR(spec_.pin_all(run_.scenario->spec));
      if (fault_list_.empty())
        fault_list_ = run_.scenario->faults.empty() ? "off" : run_.scenario->faults;
    }
    for (const auto& [name, value] : options_.pins) RETURN_IF_ERROR(pin(name, value));
    return {};
  }

  Result<> pin(const std::string& name, const std::string& value) {
    if (name == "secure" && value != "on" && run_.scenario &&
        run_.scenario->spec.contains("secure=on"))
      return fail(ErrorCode::kInvalid,
                  fmt::format("scenario {} needs secure=on", run_.scenario->name));
    const auto number = parse_number(value);
    if (name == "older-level" && number != kOldestLiveLevel.value())
      return fail(ErrorCode::kInvalid,
                  fmt::format("older-level must be {}, not {}: a rolling upgrade begins at the "
                              "last release",
                              kOldestLiveLevel.value(), value));
    for (const Bound& bound : kBounds) {
      if (bound.name != name || !number) continue;
      if (*number < bound.least || *number > bound.most)
        return fail(ErrorCode::kInvalid,
                    fmt::format("{} must be {}..{}, not {}", name, bound.least, bound.most, value));
      const auto pinned = spec_.pinned(name);
      if (bound.fixed && run_.scenario && pinned && *parse_number(*pinned) != *number)
        return fail(ErrorCode::kInvalid,
                    fmt::format("scenario {} has {}={}, which cannot be chosen",
                                run_.scenario->name, name, *pinned));
    }
    spec_.pin(name, value);
    return {};
  }

  Result<> draw_workloads(Focus focus) {
    Workload& workload = state_.workload;
    const bool is_named = !options_.workload.empty();
    if (!run_.scenario) RETURN_IF_ERROR(pin_prerequisites(spec_, options_.workload, fault_list_));
    if (!run_.scenario && !is_named && focus == Focus::kNone) http::draw_users(spec_);
    workload = draw_workload(spec_);
    apply_focus(focus, workload);
    if (is_named) RETURN_IF_ERROR(restrict_workload(workload, options_.workload));
    if (!is_named && !run_.scenario && focus != Focus::kDirected)
      drop_workloads_beyond_rate(workload, spec_);
    if (!is_named && run_.scenario)
      for (const Family* family : {records::family(), contention::family()})
        workload.share_of(family) = 0;
    if (spec_.pinned("founding-level").value_or("0") != "0") spec_.preset("older-programs", "0");
    if (spec_.text("older-level")) spec_.preset("older-programs", "2");
    if (!run_.scenario) raise_small_shares(workload);
    etcd::prepare(spec_, state_);
    // For a scenario's own clients.
    if (run_.scenario && spec_.flag("all-ports", 0, 100)) {
      workload.opens_all_ports = true;
      if (!workload.etcd)
        workload.etcd = {.history_seconds = 3600, .progress_interval = Duration::seconds(600)};
    }
    return {};
  }

  // A run that lists its faults gets such a fault only on request.
  bool draws_fault(std::string_view name, uint32_t percent) {
    return spec_.flag(name, fault_list_.empty() ? percent : 0, 100);
  }

  Result<> draw_phases() {
    run_.time = spec_.duration("time", Duration::seconds(5), Duration::seconds(60));
    run_.upgrade_after =
        spec_.duration_log("upgrade-after", Duration::millis(200), Duration::seconds(8));
    ASSIGN_OR_RETURN(run_.pacing, Pacing::draw(spec_, options_));
    // A scenario proves its own steps.
    run_.pacing.owes_work = !run_.scenario && state_.workload.rate > 0;
    run_.canary = spec_.selection("canary");
    if (auto peace = spec_.text("peace")) {
      ASSIGN_OR_RETURN(const Duration length, parse_duration(*peace));
      run_.peace = TrueTime() + length;
    }
    run_.heals_all = spec_.flag("heal-all", 50, 100);
    const bool draws_a_period = !run_.scenario && (fault_list_.empty() || fault_list_ == "off");
    run_.has_healthy_period = spec_.flag("healthy-period", draws_a_period ? 55 : 0, 100);
    const bool draws_an_ending = !run_.scenario && fault_list_.empty();
    const std::string ending = spec_.choice(
        "ending",
        {{"none", 4}, {"recover", draws_an_ending ? 4U : 0U}, {"move", draws_an_ending ? 2U : 0U}});
    if (ending != "none") run_.ending = ending == "move" ? RunEnding::kMove : RunEnding::kRecover;
    run_.has_bad_disk = draws_fault("bad-disk", 80);
    run_.has_silent_leader = draws_fault("silent-leader", 80);
    const Duration slow_sync =
        spec_.duration_log("slow-sync", Duration::millis(150), Duration::millis(1500));
    if (draws_fault("all-disks-slow", 50)) run_.slow_sync = slow_sync;
    return {};
  }

  Result<> draw_fault_kinds() {
    ClusterOptions& cluster = run_.cluster;
    if (fault_list_ == "off")
      cluster.rots = cluster.crashes_installing = cluster.crashes_flushing =
          cluster.deposed_lose_state = cluster.founding_crashes = 0;
    const Duration lag =
        spec_.duration_log("compaction-lag", Duration::millis(200), Duration::seconds(8));
    if (draws_fault("compactions-lag", 50)) cluster.compaction_lag = lag;
    run_.has_faults_while_founding = spec_.flag("faults-while-founding", 2, 100);
    ASSIGN_OR_RETURN(run_.faults, draw_faults(spec_, fault_list_, http::is_drawn(state_.workload)));
    if (spec_.pinned("fault.aimed.steps")) spec_.preset("fault.aimed", "on");
    run_.aims_faults = draws_fault("fault.aimed", run_.faults.empty() ? 0 : 30);
    run_.has_no_faults = !run_.scenario && fault_list_ == "off" && run_.faults.empty() &&
                         !run_.aims_faults && cluster.compaction_lag == Duration();
    return {};
  }

  Result<> fit_cluster() {
    ClusterOptions& cluster = run_.cluster;
    if (cluster.older_programs > 0 && cluster.founding_level < kOldestLiveLevel)
      return fail(ErrorCode::kInvalid,
                  "this founding-level needs older-programs=0, since the nodes of such a cluster "
                  "refuse older programs");
    const bool is_large = cluster.nodes > raft::kVotersMax;
    cluster.repartitions =
        draw_repartitions(spec_, is_large || run_.faults.has(FaultKind::kReshape));
    if (is_large && !cluster.repartitions.on)
      return fail(ErrorCode::kInvalid,
                  fmt::format("more than {} nodes need repartitions=on", raft::kVotersMax));
    make_room_for_contention();
    cluster.upgrades = !run_.scenario && cluster.older_programs > 0 &&
                       state_.workload.total() > state_.workload.mix.total();
    if (!run_.scenario && !cluster.upgrades) cluster.holds_level = false;
    if (fault_list_ == "off") cluster.repartitions.crashes = 0;
    cluster.keep_images = run_.faults.has(FaultKind::kRollBack);
    return {};
  }

  // Its many clients would shut out other workloads under small limits. A run that names the workload
  // gets another cluster.
  void make_room_for_contention() {
    uint32_t& share = state_.workload.share_of(contention::family());
    ClusterOptions& cluster = run_.cluster;
    if (share > 0 && !options_.workload.empty()) {
      cluster.sessions_spare = 0;
      if (!spec_.pinned("requests-max")) cluster.requests_max = ClusterOptions().requests_max;
    } else if (cluster.sessions_spare > 0 || cluster.requests_max < ClusterOptions().requests_max) {
      share = 0;
    }
    if (share > 0) cluster.has_small_window = false;
  }

  void draw_machines() {
    // Lease reads need a bound on the drift. Without them, clocks may run at any rate.
    FaultLimits limits;
    limits.clocks_unbounded = run_.cluster.raft.reads != raft::Reads::kLease;
    limits.drift_ppb_max =
        limits.clocks_unbounded ? 200'000'000 : run_.cluster.raft.clock_drift_ppm_max * 1000;
    run_.world = draw_world(spec_, run_.faults, limits);
  }

  // Most clocks must be right, or keys may end early (kahuna/partition/format/downtime.h).
  void fit_downtime() {
    constexpr uint32_t kDriftPpbMax = 1'000'000;
    using enum FaultKind;
    const auto has = [this](FaultKind kind) { return run_.faults.has(kind); };
    // A copy runs by another machine's clock, and a restored cluster may have one member.
    const bool has_two_wrong = has(kWrongClock) && (has(kClone) || has(kRestore));
    run_.cluster.has_wrong_clock = has(kWrongClock) || has(kClone) || run_.scenario;
    run_.cluster.counts_downtime = spec_.flag("counts-downtime", 1, 1) && !has(kClockStep) &&
                                   !has(kClockFreeze) && !has(kClockLeap) && !has_two_wrong &&
                                   run_.world.clock.drift_ppb_max <= kDriftPpbMax;
  }

  const RunOptions& options_;
  Spec& spec_;
  WorkloadState& state_;
  std::string fault_list_;  // as RunOptions::faults
  RunChoices run_;
};

}  // namespace

Result<RunChoices> draw_choices(const RunOptions& options, Spec& spec, WorkloadState& state) {
  return ChoiceDraws(options, spec, state).draw();
}

}  // namespace kahuna::sim
