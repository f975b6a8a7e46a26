#include "sim/run/healthy_period.h"

#include <algorithm>

#include "runtime/probe.h"
#include "sim/run/runner_liveness.h"

namespace kahuna::sim {
namespace {

LoweredLimits lowered_limits(const ClusterOptions& cluster, const Workload& workload) {
  const ClusterOptions real;
  return {.stored_replies =
              workload.limits.drops_operation_records || cluster.reply_kept_ms < real.reply_kept_ms,
          .stored_replies_max = static_cast<int64_t>(cluster.operation_records_max),
          .requests_of_a_loop = cluster.requests_max < real.requests_max,
          .operations_of_a_client = workload.in_flight_max < Workload().in_flight_max,
          .connections = workload.limits.refuses_sessions,
          .request_memory = cluster.request_memory_bytes < real.request_memory_bytes,
          .unread_replies = cluster.answer_bytes < real.answer_bytes,
          .transaction_bytes = cluster.value_bytes_max < real.value_bytes_max,
          .ephemeral_memory = workload.limits.evicts_ephemeral_keys,
          .idle_time = cluster.http_idle_max < Duration::seconds(180),
          .kept_events = cluster.event_bytes < real.event_bytes};
}

}  // namespace

std::optional<HealthyPeriod> HealthyPhase::end_without_faults(TrueTime founded) {
  const ClusterOptions& cluster = choices_.cluster;
  if (!choices_.has_no_faults || cluster.older_programs > 0 || cluster.vacancies > 0 ||
      cluster_.members.changed() || drawn_.replace_clients > Duration())
    return std::nullopt;
  const Duration elections = cluster.raft.election_timeout_max +
                             cluster.campaign_pace * static_cast<int64_t>(cluster.groups);
  const Time from = Time::from_nanos((founded + elections + kRest).nanos());
  if (from >= state_.now()) return std::nullopt;
  SOMETIMES(sim_run_is_healthy_throughout);
  return finish(from);
}

std::optional<HealthyPeriod> HealthyPhase::run_after_healing(const std::vector<size_t>& core) {
  constexpr Duration kLength = Duration::seconds(3);
  constexpr uint64_t kEventsMax = 10'000, kRateMin = 60;
  if (!settle(core)) return std::nullopt;
  SOMETIMES(sim_healthy_period_after_healing);
  Workload& workload = state_.workload;
  workload.shares = drawn_.shares;
  workload.mix = drawn_.mix;
  workload.lull_every = workload.lull_length = Duration();
  workload.rate = std::max(workload.rate, kRateMin);
  cluster_.clients.replace(addresses_of_members());
  const Time from = state_.healthy_from.emplace(state_.now());
  const uint64_t events_max = world_.events() + kEventsMax;
  cluster_.clients.resume();
  await([&] { return world_.events() > events_max; }, kLength);
  return finish(from);
}

bool HealthyPhase::await(const std::function<bool()>& is_reached, Duration timeout) {
  for (const TrueTime end = world_.now() + timeout; going();) {
    if (is_reached()) return true;
    if (world_.now() >= end) break;
    const TrueTime next = world_.now() + Duration::millis(100);
    world_.run_until([&] { return cluster_.run.stuck(); }, next);
    if (going()) world_.run_until(next);
  }
  return false;
}

bool HealthyPhase::await_quiet_clients() {
  if (!going()) return false;
  cluster_.clients.pause();
  return await([&] { return cluster_.clients.open_operations() == 0; }, Duration::seconds(20));
}

bool HealthyPhase::settle(const std::vector<size_t>& core) {
  const TrueTime healed = world_.now();
  world_.network().profile().tail = 0;
  if (!await_quiet_clients()) return false;
  TrueTime whole_since = world_.now();
  Duration leaderless = state_.leaderless;
  const auto has_settled = [&] {
    const bool had_leaders = std::exchange(leaderless, state_.leaderless) == state_.leaderless;
    if (!is_whole(core) || !had_leaders) whole_since = world_.now();
    return world_.now() >= std::max(healed + kSettling, whole_since + kRest);
  };
  if (!await(has_settled, kSettling * 2)) return false;
  // Only its first use or TCP's keepalive reveals a black hole in an idle connection.
  world_.network().break_black_holes();
  return true;
}

bool HealthyPhase::is_whole(const std::vector<size_t>& core) {
  std::vector<size_t> members;
  for (const size_t node : cluster_.nodes.all())
    if (!cluster_.members[node].vacant) members.push_back(node);
  Inspector& inspector = cluster_.inspector;
  const bool may_stay_older = choices_.cluster.older_programs > 0 && !choices_.cluster.upgrades;
  return std::ranges::includes(core, members) && inspector.all_booted(members) &&
         (!cluster_.members.changed() || inspector.members_settled()) &&
         inspector.repaired(members) && !inspector.reports_damage() &&
         serves_all(cluster_, members) && (may_stay_older || has_current_level());
}

// Clients of frontends choose a node by its number, so a member stands in for a vacant machine.
std::vector<Address> HealthyPhase::addresses_of_members() const {
  std::vector<Address> addresses;
  for (size_t node : cluster_.nodes.all()) {
    while (cluster_.members[node].vacant) node = (node + 1) % cluster_.nodes.size();
    addresses.push_back(cluster_.nodes[node].address);
  }
  return addresses;
}

bool HealthyPhase::has_current_level() const {
  return !drawn_.may_lack(kCurrentSemanticLevel) ||
         std::ranges::any_of(cluster_.nodes.all(), [this](size_t node) {
           const auto* meta = cluster_.nodes.state(node, PartitionId(0));
           return meta && meta->level() == kCurrentSemanticLevel;
         });
}

HealthyPeriod HealthyPhase::finish(Time from) {
  await_quiet_clients();
  state_.healthy_from.reset();
  const WorldOptions& world = choices_.world;
  HealthyPeriod period{.from = from,
                       .to = state_.now(),
                       .commit = slowest_commit(drawn_, world),
                       .transfer = slowest_transfer(drawn_, world),
                       .retention = choices_.cluster.retention,
                       .request_timeout = choices_.cluster.request_timeout,
                       .lowered = lowered_limits(choices_.cluster, drawn_)};
  if (world.disk.tail > 0) period.stall = world.disk.sync_max * world.disk.tail_factor;
  period.has_quotas = state_.has_set_quotas;
  period.session_calls = state_.session_calls;
  period.lowered.level = !has_current_level();
  return period;
}

}  // namespace kahuna::sim
