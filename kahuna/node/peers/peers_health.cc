// The periodic report of each node to its peers: its wall clock, and whether its disk takes writes.
#include "kahuna/node/peers/peers.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"

namespace kahuna::node {

void Peers::send_health() {
  update_wall();
  if (MUTANT(clocks_compared_only_at_handshakes)) return;
  for (const auto& dialer : dialers_) {
    if (!dialer->up()) continue;
    dialer->outbox.set_wall(host_.clock->wall());
    dialer->outbox.disk_rank = shards_.disk_health(identity_->node()).rank();
    flush(*dialer);
  }
}

void Peers::take_health(NodeId from, const wire::PeerBatch& batch) {
  if (batch.wall_us() == 0) return;
  if (DiskHealth::of_rank(batch.disk()).is_full)
    full_disks_.insert(from);
  else
    full_disks_.erase(from);
  clocks_.observe(from, decode_wall(batch.wall_us()), host_.clock->now());
  update_wall();
}

WallTime Peers::update_wall() {
  const WallTime own = host_.clock->wall();
  if (!identity_ || MUTANT(own_clock_is_trusted)) return own;
  const Time now = host_.clock->now();
  clocks_.observe(identity_->node(), own, now);
  const auto version_ms = static_cast<int64_t>(txn::millis_of(service_.view().marks().version));
  const WallTime passed =
      WallTime() + Duration::millis(version_ms) - Duration::millis(txn::Timeline::kWindowMillis);
  const std::optional<WallTime> agreed = clocks_.estimate(present(), passed, now);
  service_.agreed_clock().set(agreed);
  return agreed.value_or(own);
}

void Peers::describe(Health& health) const {
  size_t voters = 0, reached = 0, with_room = 0;
  for (const RosterMember& each : roster().members) {
    if (each.state != MemberState::kVoter) continue;
    const Dialer* dialer = dialer_of(each.node);
    const bool is_up = dialer != nullptr && dialer->up();
    ++voters;
    reached += is_up || each.node == identity_->node();
    with_room += is_up && !full_disks_.contains(each.node);
  }
  health.reaches_majority = reached > voters / 2;
  health.majority_has_room = with_room > voters / 2;
  health.address = to_string(advertised());
  health.held_level = shards_.started() && registry_.is_held() ? level_.value() : 0;
  health.other_cluster = other_clusters_.conflict();
  for (const auto& [node, copy] : refused_copies_)
    if (host_.clock->now() < copy.shown_until)
      health.refused_copies += (health.refused_copies.empty() ? "" : ", ") + copy.name;
}

}  // namespace kahuna::node
