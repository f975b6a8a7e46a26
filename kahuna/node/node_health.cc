// Gathers the facts from which a node's conditions follow (api/conditions.h).
#include <algorithm>

#include "kahuna/node/node_impl.h"

namespace kahuna::node {
namespace {

void count_troubled_replicas(const NodeStatus& status, Health& health) {
  for (const LoopStatus& part : status.parts) {
    for (const ReplicaStatus& replica : part.replicas) {
      if (status.passing.contains(replica.raft.group)) continue;
      ++health.replicas;
      health.leaderless += !replica.raft.leader.node;
    }
    for (const Damage& damage : part.damaged)
      ++(damage.stopped ? health.stopped : health.repairing);
  }
}

}  // namespace

Health NodeImpl::assess_health(const NodeStatus& status) {
  Health health{.name = status.name,
                .is_waiting = status.waiting,
                .is_serving = status.serving,
                .is_drained = status.drained,
                .is_disk_hung = status.disk_hung,
                .is_disk_full = status.disk_full,
                .is_disk_nearly_full = status.disk_nearly_full,
                .disk_free_bytes = status.disk_free_bytes};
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
  health.full_quotas = std::ranges::count_if(shared_.quotas->get()->all, &Quota::is_full);
  const int64_t agreed_ms = peers_.update_wall().nanos() / 1'000'000;
  health.clock_error_ms = (host_.clock->wall().nanos() / 1'000'000) - agreed_ms;
  health.cluster_lead_ms =
      static_cast<int64_t>(txn::millis_of(service_.view().marks().version)) - agreed_ms;
  return health;
}

}  // namespace kahuna::node
