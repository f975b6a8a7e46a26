// Recovers a node whose disk has lost data, and keeps the records in its directory up to date.
#include <algorithm>

#include "kahuna/node/engine_damage.h"
#include "kahuna/node/engine_salvage.h"
#include "kahuna/node/node_impl.h"
#include "kahuna/partition/format/map.h"

namespace kahuna::node {
namespace {

constexpr Duration kStoreRetry = Duration::seconds(1);

}  // namespace

void NodeImpl::on_disk_health(DiskHealth health) {
  shards_.set_disk_health(health);
  mirror_.set_active(health.is_stalled);
  placing_->on_shape();
}

// --- a damaged engine ---

// If other replicas exist, a damaged engine is rebuilt from its intact partitions.
Result<> NodeImpl::open_engine(Suspend s) {
  const bool alone = is_alone();
  ASSIGN_OR_RETURN(bool known, is_engine_damaged(s, *host_.disk));
  std::string why = "detected in the previous run";
  if (!known || alone) {
    if (!known) RETURN_IF_ERROR(remove_salvaged(s, *host_.disk, kEngineDir));
    auto opened = options_.open_engine(s, host_, fibers_, kEngineDir);
    if (opened) engine_ = std::move(*opened);
    if (opened || alone || opened.error().code != ErrorCode::kDamaged) {
      if (opened) return {};
      return fail(std::move(opened.error()));
    }
    why = opened.error().text;
    RETURN_IF_ERROR(note_damaged_engine(s, *host_.disk));
  }
  SOMETIMES(engine_is_rebuilt);
  std::vector<partition::Descriptor> partitions;
  if (const auto& founding = identity_->founding())
    partitions = partition::founding_descriptors(founding->partitions);
  ASSIGN_OR_RETURN(Salvage salvage, salvage_engine(s, host_, fibers_, options_, partitions));
  engine_ = std::move(salvage.engine);
  on_damage("the store of node '" + options_.name + "' is damaged (" + why + "): " +
            (salvage.kept == 0 ? "all of it is fetched from the log and the other nodes"
                               : "the states of " + std::to_string(salvage.kept) + " of " +
                                     std::to_string(salvage.kept + salvage.lost) +
                                     " partitions are intact; the others are fetched from the log "
                                     "and the other nodes"));
  return {};
}

bool NodeImpl::is_alone() const {
  return is_only_member() || only_copy_;
}

bool NodeImpl::is_only_member() const {
  if (!identity_ || !identity_->founding()) return false;
  const auto& members = peers_.roster().members;
  return std::none_of(members.begin(), members.end(), [this](const RosterMember& m) {
    return m.state != MemberState::kRemoved && m.node != identity_->node();
  });
}

void NodeImpl::consider_only_copy() {
  if (!started() || noting_only_) return;
  if (is_only_member() || reconciler_.has_a_sole_replica()) {
    if (!only_copy_) note_only(true);
    return;
  }
  if (!only_copy_) return;
  noting_only_ = true;
  shards_.collect_status(lifetime_.guard([this](const std::vector<LoopStatus>& loops) {
    noting_only_ = false;
    size_t hosted = 0, shared = 0;
    for (const LoopStatus& each : loops)
      for (const ReplicaStatus& replica : each.replicas) ++hosted, shared += replica.shared;
    if (shared == hosted && loops.size() == shards_.loops() && !is_only_member()) note_only(false);
  }));
}

void NodeImpl::note_only(bool only) {
  noting_only_ = true;
  fibers_.spawn("only copy", [this, only](Suspend s) {
    auto noted = note_only_copy(s, *host_.disk, only);
    noting_only_ = false;
    if (noted) {
      only_copy_ = only;
      if (!only) SOMETIMES(all_partitions_have_other_voters);
    } else if (noted.error().code != ErrorCode::kNoSpace) {  // else it is tried again
      stop(noted.error());
    }
  });
}

void NodeImpl::on_engine_rotten(Error reason) {
  if (!is_alone()) return on_engine_damaged(std::move(reason));
  on_damage("the store of node '" + options_.name +
            "' is damaged, and no other node has its data: restore a backup; the node runs until "
            "it reads the damaged part");
}

void NodeImpl::on_engine_damaged(Error reason) {
  if (is_alone()) return stop(std::move(reason));
  if (std::exchange(engine_damaged_, true)) return;
  fibers_.spawn("engine damage", [this, reason = std::move(reason)](Suspend s) mutable {
    if (auto noted = note_damaged_engine(s, *host_.disk); !noted) return stop(noted.error());
    renews_engine_ = true;
    reason.text += "; the store is rebuilt from the other nodes when this node is started again";
    stop(std::move(reason));
  });
}

// --- the identity ---

void NodeImpl::on_roster() {
  reconciler_.on_roster();
  store_identity();
  consider_only_copy();
}

void NodeImpl::on_departed() {
  departed_ = true;
  store_identity();
}

void NodeImpl::store_identity() {
  if (std::exchange(storing_, true)) return;
  fibers_.spawn("store identity", [this](Suspend s) {
    while (identity_->roster().revision < peers_.roster().revision && !departed_) {
      auto stored = identity_->remember(s, host_, peers_.roster());
      if (stored) continue;
      storing_ = false;
      if (stored.error().code != ErrorCode::kNoSpace) return stop(stored.error());
      // The record is only a copy, so it can wait until the disk has room.
      host_.clock->call_at(host_.clock->now() + kStoreRetry,
                           lifetime_.guard([this] { store_identity(); }));
      return;
    }
    storing_ = false;
    if (!departed_) return;
    // If this fails, the cluster notifies the node again.
    (void)identity_->mark_removed(s, host_);
    stop(was_removed(options_.name));
  });
}

}  // namespace kahuna::node
