#include "kahuna/node/peers/peer_health.h"

#include "kahuna/txn/timeline.h"

namespace kahuna::node {
namespace {

// Connections break and come back, so only a lasting outage is logged.
constexpr Duration kCutOffAfter = Duration::seconds(10);

}  // namespace

void PeerHealth::set_ready(bool is_ready) {
  if (std::exchange(is_ready_, is_ready) != is_ready) send_health();
}

void PeerHealth::send_health() {
  update_wall();
  for (const auto& dialer : dialers_.all()) {
    if (!dialer->up()) continue;
    dialer->outbox.set_wall(context_.host.clock->wall());
    dialer->outbox.disk_rank = context_.shards.disk_health(context_.self()).rank();
    dialer->outbox.is_unready = !is_ready_;
    dialers_.flush(*dialer);
  }
}

void PeerHealth::take_health(NodeId from, const wire::PeerBatch& batch) {
  if (batch.wall_us() == 0) return;
  if (DiskHealth::of_rank(batch.disk()).is_full)
    full_disks_.insert(from);
  else
    full_disks_.erase(from);
  if (batch.unready() || DiskHealth::of_rank(batch.disk()).is_stalled)
    unready_.insert(from);
  else
    unready_.erase(from);
  observe_clock(from, decode_wall(batch.wall_us()));
}

void PeerHealth::observe_clock(NodeId node, WallTime wall) {
  clocks_.observe(node, wall, context_.host.clock->now());
  bound_clock(node, wall, std::nullopt);
  update_wall();
}

void PeerHealth::bound_clock(NodeId node, WallTime wall, std::optional<Time> sent) {
  if (!context_.options.counts_downtime) return;
  readings_.push_back({node, wall, sent});
  if (!readings_timer_.is_pending())
    readings_timer_.start_after(Duration::nanos(1), [this] { publish_offsets(); });
}

void PeerHealth::publish_offsets() {
  const Time now = context_.host.clock->now();
  for (const auto& [node, wall, sent] : std::exchange(readings_, {}))
    sent ? offsets_.observe_between(node, wall, *sent, now) : offsets_.observe(node, wall, now);
  if (!context_.shards.started()) return;
  if (const auto clocks = offsets_.take_changed(members_.present()))
    context_.shards.set_clocks(*clocks);
}

WallTime PeerHealth::update_wall() {
  const WallTime own = context_.host.clock->wall();
  if (!context_.identity) return own;
  const Time now = context_.host.clock->now();
  clocks_.observe(context_.self(), own, now);
  bound_clock(context_.self(), own, now);
  const auto version_ms =
      static_cast<int64_t>(txn::millis_of(context_.service.view().marks().version));
  const WallTime passed =
      WallTime() + Duration::millis(version_ms) - Duration::millis(txn::Timeline::kWindowMillis);
  const std::optional<WallTime> agreed = clocks_.estimate(members_.present(), passed, now);
  context_.service.agreed_clock().set(agreed);
  return agreed.value_or(own);
}

void PeerHealth::consider_reach() {
  if (!context_.shards.started() || !context_.options.on_cut_off) return;
  size_t voters = 0, reached = 0;
  std::string why;
  for (const RosterMember& m : members_.roster().members) {
    if (m.state != MemberState::kVoter) continue;
    ++voters;
    const Dialer* dialer = dialers_.of(m.node);
    if (m.node == context_.self() || (dialer && dialer->up())) {
      ++reached;
      continue;
    }
    const Dialer* at = dialers_.looking_for(m.node);
    if (at == nullptr) continue;
    why += (why.empty() ? "" : "; ") + m.name + " at " + to_string(at->address()) + ": " +
           (at->trouble().empty() ? "no answer yet" : at->trouble());
  }
  const Time now = context_.host.clock->now();
  if (2 * reached > voters) {
    unreached_since_.reset();
    if (std::exchange(cut_off_, false)) context_.options.on_cut_off("");
    return;
  }
  if (!unreached_since_) unreached_since_ = now;
  if (cut_off_ || now - *unreached_since_ < kCutOffAfter) return;
  cut_off_ = true;
  context_.options.on_cut_off(why);
}

void PeerHealth::describe(Health& health) const {
  size_t voters = 0, reached = 0, with_room = 0;
  health.has_ready_peer = false;
  for (const RosterMember& each : members_.roster().members) {
    if (each.state != MemberState::kVoter) continue;
    const Dialer* dialer = dialers_.of(each.node);
    const bool is_up = dialer != nullptr && dialer->up();
    health.has_ready_peer |= is_up && !unready_.contains(each.node);
    ++voters;
    reached += is_up || each.node == context_.self();
    with_room += is_up && !full_disks_.contains(each.node);
  }
  health.reaches_majority = reached > voters / 2;
  health.majority_has_room = with_room > voters / 2;
}

}  // namespace kahuna::node
