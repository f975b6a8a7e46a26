// Gathers the facts from which a node's conditions follow (api/conditions.h).
#include <algorithm>

#include "kahuna/node/node_impl.h"

namespace kahuna::node {
namespace {

constexpr Duration kFirstElections = Duration::seconds(10);

void count_troubled_replicas(const NodeStatus& status, Health& health) {
  for (const LoopStatus& part : status.parts) {
    for (const ReplicaStatus& replica : part.replicas) {
      if (status.passing.contains(replica.raft.group)) continue;
      ++health.replicas;
      health.leaderless += !replica.raft.leader.node;
      health.behind += replica.raft.leader.node && replica.raft.is_behind;
    }
    for (const Damage& damage : part.damaged)
      ++(damage.stopped ? health.stopped : health.repairing);
  }
}

// The number of replicas that --replicas promises, if the cluster keeps fewer; or else 0.
size_t ignored_replicas(size_t flag, const Founding& founding, const NodeStatus& status) {
  const auto members = static_cast<size_t>(
      std::ranges::count(status.roster.members, MemberState::kVoter, &RosterMember::state));
  const size_t promised = flag == 0 ? members : std::min(flag, members);
  // A flag that founded the cluster is outdated by an operator's own choice.
  const bool is_ignored =
      flag != founding.replicas && status.factor > 0 && promised > status.factor;
  return is_ignored ? promised : 0;
}

}  // namespace

// Probes may never come, so the node looks for itself until it has caught up.
void NodeImpl::consider_catching_up() {
  if (started() && !has_caught_up_) collect_status([](const NodeStatus& /*status*/) {});
}

Health NodeImpl::assess_health(const NodeStatus& status) {
  Health health{.name = status.name,
                .is_waiting = status.waiting,
                .is_serving = status.serving,
                .is_drained = status.drained,
                .is_disk_hung = status.disk_hung,
                .is_disk_full = status.disk_full,
                .is_disk_nearly_full = status.disk_nearly_full,
                .disk_free_bytes = status.disk_free_bytes};
  health.is_stopping = is_stopping_;
  gate_.describe(health);
  peers_.describe(health);
  for (const NodeStatus::Peer& peer : status.peers)
    if (!peer.relay.empty()) health.relays.emplace_back(peer.name, peer.relay);
  count_troubled_replicas(status, health);
  if (!status.serving) return health;

  const bool is_complete = status.parts.size() == status.loops;
  if (!is_complete)
    health.loop_delay_ms = std::max(shards_.status_delay(), Shards::kStatusPatience).millis();
  knew_all_leaders_ |= is_complete && health.leaderless <= health.stopped;
  health.knew_all_leaders = knew_all_leaders_;
  has_caught_up_ |= knew_all_leaders_ && is_complete && health.behind == 0;
  if (has_caught_up_) health.behind = 0;
  if (health.behind > 0) SOMETIMES(node_reports_catching_up);
  peers_.set_ready(has_caught_up_ && !is_stopping_);
  health.has_just_started = host_.clock->now() - started_at_ < kFirstElections;
  health.are_backups_paused = status.backup_schedule.is_paused;
  health.differing = comparison_.differing_partitions();
  health.factor = status.factor;
  health.ignored_replicas = ignored_replicas(options_.replicas, *identity_->founding(), status);
  health.full_quotas = std::ranges::count_if(shared_.quotas->get()->all, &Quota::is_full);
  const int64_t agreed_ms = peers_.update_wall().nanos() / 1'000'000;
  health.clock_error_ms = (host_.clock->wall().nanos() / 1'000'000) - agreed_ms;
  health.cluster_lead_ms =
      static_cast<int64_t>(txn::millis_of(service_.view().marks().version)) - agreed_ms;
  return health;
}

}  // namespace kahuna::node
