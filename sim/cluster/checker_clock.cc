#include "sim/cluster/checker_clock.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "kahuna/client/keys.h"
#include "kahuna/node/api/meta.h"
#include "runtime/probe.h"

namespace kahuna::sim {
namespace {

// Counts the hand-overs of meta in which a stalled or full disk has refused the end of the window.
uint64_t stalled_proposals() {
  for (const ProbeSite* site = first_probe_site(); site; site = site->next)
    if (std::string_view(site->name) == "hand_over_leaves_the_window_open") return site->hits;
  return 0;
}

}  // namespace

Judgement check_clock(const History& history, const ClockBounds& bounds) {
  constexpr Duration kLeadAfterFailover = Duration::seconds(3);
  // Members estimate each other's clocks over the network.
  constexpr Duration kEstimateError = Duration::millis(500);
  Judgement result;
  for (OperationNumber number = 0; number < history.operations().size(); ++number) {
    const Operation& op = history.operations()[number];
    if (!op.is_ok() || op.reply.version == kNoStamp || op.completed_at >= bounds.sound_until)
      continue;
    ++result.checked;
    const int64_t true_ms = (bounds.epoch.nanos() + op.completed_at.nanos()) / 1'000'000;
    const int64_t lead_ms =
        static_cast<int64_t>(client::millis_of(Timestamp(op.reply.version))) - true_ms;
    const Duration drift =
        Duration::nanos(op.completed_at.nanos() / 1'000'000 * bounds.drift_ppb / 1000);
    const bool is_after_failover = op.completed_at >= bounds.first_failover;
    const Duration allowed = bounds.skew + drift + kEstimateError +
                             (is_after_failover ? kLeadAfterFailover : Duration());
    if (lead_ms <= allowed.millis()) continue;
    result.finding = Finding::kViolation;
    result.kind = "clock";
    result.text = fmt::format("the cluster's clock is {} ms ahead {}; {} ms are allowed\n  {}",
                              lead_ms, is_after_failover ? "after failovers" : "without a failover",
                              allowed.millis(), history.describe(number));
    break;
  }
  return result;
}

ClockWatch::ClockWatch(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {
  const MachineClock& clock = world.clock(cluster.nodes.handle(0));
  bounds_.epoch = WallTime::from_nanos(clock.wall(world.now()).nanos() - world.now().nanos() -
                                       clock.wall_error(world.now()).nanos());
  bounds_.skew = world.world_options().clock.wall_skew_max;
  bounds_.drift_ppb = world.world_options().clock.drift_ppb_max;
  cluster.observers.listen(this);
}

ClockWatch::~ClockWatch() {
  cluster_.observers.unlisten(this);
}

// A scenario changes clocks by itself, and the plan's log does not show that.
void ClockWatch::compare_clocks() {
  if (bounds_.sound_until != Time::max()) return;
  const int64_t allowed_ns = bounds_.skew.nanos() + Duration::millis(10).nanos() +
                             (world_.now().nanos() / 1'000'000 * bounds_.drift_ppb / 1000);
  for (size_t node = 0; node < cluster_.nodes.size(); ++node) {
    if (std::abs(world_.clock(cluster_.nodes.handle(node)).wall_error(world_.now()).nanos()) <=
        allowed_ns)
      continue;
    if (!wrong_node_) wrong_node_ = node;
    if (node != wrong_node_ || has_sole_voter_) bounds_.sound_until = compared_at_;
  }
  compared_at_ = Time::from_nanos(world_.now().nanos());
}

void ClockWatch::step(size_t, const raft::Replica& replica) {
  compare_clocks();
  if (replica.group() != node::kMetaPartition || replica.role() != raft::Role::kLeader) return;
  if (replica.term() < term_) return;
  has_sole_voter_ |= replica.status().configuration->voters.size() == 1;
  if (term_ && replica.term() > term_) {
    // A successor has the whole log of the old leader, and an entry of its own.
    const bool is_planned = is_handing_over_ && replica.term() == term_.next() &&
                            replica.status().last.index > last_ && !is_stalled_;
    if (is_planned) SOMETIMES(sim_meta_is_handed_over);
    if (!is_planned)
      bounds_.first_failover =
          std::min(bounds_.first_failover, Time::from_nanos(world_.now().nanos()));
  }
  // A stalled leader cannot record the end of its window, so its hand-over counts as a crash.
  if (replica.transferring() && !is_handing_over_) {
    const uint64_t stalled = stalled_proposals();
    is_stalled_ = std::exchange(stalled_, stalled) != stalled;
  }
  term_ = replica.term();
  last_ = replica.status().last.index;
  is_handing_over_ = replica.transferring();
}

ClockBounds ClockWatch::bounds(const FaultPlan& plan) const {
  ClockBounds bounds = bounds_;
  for (const FaultRecord& fault : plan.log()) {
    const bool moves_clocks = fault.kind == FaultKind::kClockStep ||
                              fault.kind == FaultKind::kClockFreeze ||
                              fault.kind == FaultKind::kClockLeap;
    // A full log may lack later faults.
    if (moves_clocks || (plan.log().size() >= FaultPlan::kLogMax && &fault == &plan.log().back()))
      bounds.sound_until = std::min(bounds.sound_until, Time::from_nanos(fault.at.nanos()));
  }
  return bounds;
}

}  // namespace kahuna::sim
