// Passes the effects of each part on to the parts above it.
#include "kahuna/node/api/meta.h"
#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/node/replica/groups.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::node {

// --- proposals ---

Result<> Groups::admit(Group& group, const partition::Command& command) {
  RETURN_IF_ERROR(memory_.admit(group, command));
  return disk_policy_.admit(group, command, saver_.too_much_unsaved());
}

void Groups::on_held_refused(Group& group, partition::CommandKind kind, const Error& error) {
  // Requests wait for that entry, and nothing would propose it again.
  if (kind == partition::kEphemeralBegin) ephemeral_.close(group, error);
}

// --- applied entries ---

// An expiry leaves the revision. So does an eviction, which comes before the deadline.
static bool is_expiry_of_a_key(const partition::StateMachine::Changed& change,
                               const partition::StateMachine& state) {
  return change.was_alive && change.revision == change.revision_before && change.before &&
         change.before < state.key_time(state.log_time()) &&
         partition::is_user_key(change.position);
}

void Groups::on_applied(Group& group, const raft::Entry& entry, const partition::Reply& reply,
                        const Applier::Before& before) {
  partition::StateMachine& state = group.state;
  saver_.count(state.unsaved_entries() - before.unsaved_entries,
               state.unsaved_bytes() - before.unsaved_bytes);
  proposer_.observe({reply.stamp, reply.version});
  events_.add(group.id, entry.index, state);
  if (group.leads()) {
    for (const auto& change : state.changed()) {
      if (change.value.starts_with(partition::kCollectionBegin))
        groups_.publish(CollectionWritten{partition::key_of(change.position)});
      if (!change.alive && is_expiry_of_a_key(change, state)) ++groups_.counters().expired_keys;
    }
    maintenance_.on_applied(group, entry.index);
    proposer_.note_versions(group, state.descriptor().generation != before.generation);
    if (!state.transactions().empty()) maintenance_.check_transactions_soon();
    ephemeral_.on_applied(group, entry.index);
  } else {
    (void)state.take_ephemeral();
    transfers_.notes().on_applied(group.id, entry, reply);
  }
  if (observer_) observer_->on_apply(self_, group.id, entry, reply, state);
  if (group.leadership) proposer_.complete(group, entry, reply);
  if (ReplicaHasher::is_request(entry))
    hasher_.on_applied(group, entry);
  else if (SplitMerge::is_announcement(entry))
    saver_.save_first(group);
  splits_.on_applied(group, before.generation, before.is_frozen);
  publish_applied(group, entry);
}

void Groups::publish_applied(const Group& group, const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand && group.replica.role() == raft::Role::kLeader)
    groups_.publish(ShapeChanged{});
  if (group.id != kMetaPartition) return;
  for (const auto& change : group.state.changed())
    if (std::string key = partition::key_of(change.position);
        key.starts_with(PartitionMap::kKeyPrefix))
      groups_.publish(MapRecordWritten{std::move(key)});
}

void Groups::finish_applied() {
  applier_.finish([this](Group& group) {
    reads_.release_reads(group);
    if (!group.state.is_derived()) maintenance_.work_soon();
    if (group.replica.has_ready()) groups_.touch(group);
    if (group.id == kMetaPartition) groups_.publish(MetaApplied{});
  });
  proposer_.release_replies();
  events_.notify_watchers();
}

void Groups::apply_stalled() {
  if (!groups_.stopped() && applier_.apply_stalled()) finish_applied();
}

void Groups::on_range_in_use() {
  saver_.await_batch();
  retry_soon();
}

void Groups::on_restored(Group& group) {
  proposer_.observe({group.state.last_stamp(), group.state.last_version()});
  events_.begin(group.id, group.applied(), group.state.last_version());
  if (!group.state.is_derived()) maintenance_.work_soon();
  if (group.id == kMetaPartition) groups_.publish(MetaApplied{});
  if (observer_) observer_->on_state(self_, group.id, group.state);
  if (group.id == kMetaPartition) groups_.publish(MapRecordWritten{});
}

// --- the disk ---

void Groups::on_batch_saved() {
  installer_.installs_saved();
  streams_.saved();
  saver_.consider_save();  // makes room for stalled entries
  apply_stalled();
  if (!groups_.stopped()) saver_.consider_save();
}

void Groups::flush(Callback<void()> done) {
  applier_.apply_deferred();
  saver_.flush(std::move(done));
}

void Groups::on_flushed() {
  if (groups_.stopped()) return;
  log_.release_flushed(disk_policy_.health().is_full);
  memory_.review_soon();
  lifecycle_.finish_installs();
}

void Groups::on_append_refused() {
  disk_policy_.report_stall();
  retry_soon();
}

void Groups::retry_soon() {
  if (retry_timer_.is_pending()) return;
  retry_timer_.start_after(kStallRetry, [this] {
    log_.retry_refused();
    if (!groups_.stopped()) saver_.retry_refused();
    if (has_room()) apply_stalled();
    if (!groups_.stopped()) saver_.consider_save();
  });
}

void Groups::retry_full_disk(DiskWatch::Part part) {
  if (groups_.stopped()) return;
  if (part == DiskWatch::Part::kEngine) return saver_.retry_full_disk();
  log_.retry_full_disk();
  disk_policy_.report_stall();
}

void Groups::set_health(DiskHealth health) {
  const bool was_stalled = disk_policy_.health().is_stalled;
  disk_policy_.set_health(health);
  if (groups_.stopped()) return;
  transfers_.on_new_health();
  journal_.set_short_of_room(health.is_full);
  saver_.set_short_of_room(health.is_full);
  if (health.is_stalled && !was_stalled) events_.answer_all();
  // The messages of the woken groups carry the new health to the peers.
  for (const auto& group : groups_) {
    groups_.wake(*group);
    groups_.touch(*group);
  }
}

}  // namespace kahuna::node
