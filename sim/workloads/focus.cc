#include "sim/workloads/focus.h"

#include <algorithm>
#include <array>

#include "sim/faults/fault_plan.h"
#include "sim/workloads/directed.h"
#include "sim/workloads/family.h"

namespace kahuna::sim {
namespace {

struct FocusPins {
  Focus focus;
  std::string_view name, pins;
};
constexpr std::array kFocusPins{
    FocusPins{Focus::kForgetting, "forgetting",
              "forget-after-ms=300,ephemeral-bytes=4000,retention=500ms,flush-interval=300ms,"
              "mix.delete=0,models=20,locks=10,rate=30"},
    FocusPins{Focus::kForgetting, "forgetting-splits",
              "forget-after-ms=300,retention=500ms,flush-interval=300ms,mix.delete=0,models=20,"
              "locks=60,rate=2,groups=1,repartitions=on,older-programs=0"},
    FocusPins{Focus::kSingleReplicas, "single-replicas",
              "repartitions=on,replicas=1,groups=8,older-programs=0,models=20,rate=30"},
    FocusPins{Focus::kSplitRanges, "split-ranges", "repartitions=on,inserts=400,models=20,rate=30"},
    // With shorter election timeouts, a stall of an old disk is a fault: it deposes a leader.
    FocusPins{Focus::kNoFaults, "no-faults",
              "heal-all=on,older-programs=0,vacancies=0,slow-disk-after-ms=0,repartitions=off,"
              "raft-pace-percent=100"},
    // A fair queue of 32 clients fits the timeouts with these links and disks.
    FocusPins{Focus::kContention, "contention",
              "heal-all=on,older-programs=0,vacancies=0,slow-disk-after-ms=0,repartitions=off,"
              "raft-pace-percent=100,timeouts-vary=off,campaign-pace-us=150,loops=3,"
              "faults-while-founding=off,net.jitter_percent=30,net.ns_per_kib=800,"
              "disk.kind=fast,disk.tail_per_million=0,engine=memory,flushes-take-time=off,"
              "flush-bytes=4194304,save-entries=4096,save-bytes=16777216,follower-apply-ms=4,"
              "log-bytes-max=1073741824,log-keep-bytes=67108864,log-keep-entries=1000000,"
              "log-keep-total-bytes=1073741824,journal-pending-bytes=67108864,"
              "journal-batch-bytes=4194304,loop-frame-bytes=33554432,retention=60s,"
              "operation-records-max=65536,request-memory-bytes=536870912,requests-max=65536,"
              "request-timeout-ms=10000,client-stall-ms=30000,http-idle-ms=180000,sessions-spare=0,"
              "in-flight-max=65536,unsent-bytes-max=16777216,timeout=10s,attempt-timeout=2s,"
              "replace-clients=off,short-checks=off,secure=off,lulls=off,bursts=off,rate=10,"
              "value-bytes-max=40,contention=60"}};

// Their checkers allow revisions that begin again, or their clients delete nothing.
constexpr std::array<std::string_view, 11> kWorkloadsThatMayForget{
    "models", "locks", "sequences", "counters", "bank",     "append",
    "skew",   "order", "inserts",   "counter",  "append-si"};

bool pins_a_fault(const Spec& spec) {
  for (size_t kind = 0; kind < kFaultKinds; ++kind)
    if (spec.pinned("fault." + std::string(name_of(static_cast<FaultKind>(kind)))) == "on")
      return true;
  if (spec.pinned("fault.aimed") == "on") return true;
  return spec.pinned("faults.level") || spec.pinned("nodes");  // many nodes need splits and moves
}

bool pins_another_workload(const Spec& spec, std::span<const std::string_view> allowed) {
  return std::ranges::any_of(families(), [&](const Family* family) {
    return spec.pinned(family->name()).value_or("0") != "0" &&
           std::ranges::count(allowed, family->name()) == 0;
  });
}

}  // namespace

Focus draw_focus(Spec& spec, bool names_workloads, std::string& faults) {
  if ((names_workloads || !faults.empty()) && !spec.pinned("focus")) spec.pin("focus", "none");
  std::vector<Spec::Weighted> names{
      {"none", 26},           {"contention", 3},   {"forgetting-splits", 3}, {"forgetting", 2},
      {"single-replicas", 2}, {"split-ranges", 2}, {"no-faults", 2}};
  for (const DirectedFocus& each : directed_focuses()) names.push_back({each.name, each.percent});
  const std::string name = spec.choice("focus", names);
  for (const DirectedFocus& each : directed_focuses()) {
    if (each.name != name) continue;
    preset_choices(each, spec, faults.empty());
    return Focus::kDirected;
  }
  const auto* drawn = std::ranges::find(kFocusPins, name, &FocusPins::name);
  if (drawn == kFocusPins.end()) return Focus::kNone;
  std::vector<std::pair<std::string, std::string>> pins;
  bool is_contradicted = false;
  std::string listed(drawn->pins);
  if (drawn->focus == Focus::kContention) {
    const bool has_zones = spec.pinned("net.place") ? spec.pinned("net.place") == "zones"
                                                    : spec.stream("contention-zones").chance(1, 3);
    listed += has_zones ? ",net.place=zones" : ",net.place=city";
  }
  for (const std::string& pin : split_list(listed)) {
    const std::vector<std::string> parts = split_list(pin, '=');
    if (const auto own = spec.pinned(parts[0]))
      is_contradicted = is_contradicted || *own != parts[1];
    else
      pins.emplace_back(parts[0], parts[1]);
  }
  if (drawn->focus == Focus::kForgetting)
    is_contradicted |= pins_another_workload(spec, kWorkloadsThatMayForget);
  if (drawn->focus == Focus::kContention) is_contradicted |= pins_another_workload(spec, {});
  const bool has_no_faults = drawn->focus == Focus::kNoFaults || drawn->focus == Focus::kContention;
  if (has_no_faults) is_contradicted |= pins_a_fault(spec);
  if (is_contradicted && !spec.pinned("focus")) return Focus::kNone;
  if (has_no_faults && faults.empty()) faults = "off";
  for (auto& [key, value] : pins) spec.pin(std::move(key), std::move(value));
  return drawn->focus;
}

Result<> pin_prerequisites(Spec& spec, const std::string& workloads, std::string& faults) {
  const auto pin = [&](const std::string& name, const std::string& value) {
    if (!spec.pinned(name)) spec.pin(name, value);
  };
  const auto needs_all_nodes = [](const std::string& name) {
    return name == "in-memory" || name == "turns";
  };
  if (spec.pinned("focus") == "no-faults" ||
      std::ranges::any_of(split_list(workloads), needs_all_nodes)) {
    if (!faults.empty() && faults != "off")
      return fail(ErrorCode::kInvalid,
                  "the workloads in-memory and turns need --faults off, since the death of a "
                  "leader loses their ephemeral keys");
    faults = "off";
    const auto* calm = std::ranges::find(kFocusPins, Focus::kNoFaults, &FocusPins::focus);
    for (const std::string& each : split_list(calm->pins))
      pin(split_list(each, '=')[0], split_list(each, '=')[1]);
  }
  if (faults.empty() || faults == "on" || faults == "off") return {};
  const std::vector<std::string> kinds = split_list(faults);
  if (std::ranges::count(kinds, "aimed") > 0) pin("fault.aimed", "on");
  pin("rot-journal", std::ranges::count(kinds, "rot-journal") > 0 ? "on" : "off");
  return {};
}

void apply_focus(Focus focus, Workload& workload) {
  constexpr uint32_t kFocusShare = 60;
  workload.is_directed = focus == Focus::kDirected;
  for (size_t i = 0; i < workload.shares.size(); ++i) {
    const std::string_view name = families()[i]->name();
    if (focus == Focus::kForgetting && std::ranges::count(kWorkloadsThatMayForget, name) == 0)
      workload.shares[i] = 0;
    if (focus == Focus::kContention && name != "contention") workload.shares[i] = 0;
    if (focus == Focus::kNoFaults && (name == "in-memory" || name == "turns"))
      workload.shares[i] = kFocusShare;
  }
}

}  // namespace kahuna::sim
