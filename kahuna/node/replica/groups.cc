#include "kahuna/node/replica/groups.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/replica/applier.h"
#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/node/replica/group_timers.h"
#include "kahuna/node/replica/leader_transfer.h"
#include "kahuna/node/replica/log_writer.h"
#include "kahuna/node/replica/maintenance.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/node/replica/read_index.h"
#include "kahuna/node/replica/reconfigurer.h"
#include "kahuna/node/replica/replica_lifecycle.h"
#include "kahuna/node/replica/split_merge.h"
#include "kahuna/node/replica/state_saver.h"
#include "kahuna/partition/rows.h"
#include "runtime/probe.h"

namespace kahuna::node {

Groups::Groups(Host& host, Hooks& hooks, journal::Journal& journal, engine::Engine& engine,
               NodeId self, const Options& options, Observer* observer,
               std::shared_ptr<RangeOwners> range_owners)
    : all_{host,
           hooks,
           journal,
           engine,
           self,
           options,
           observer,
           groups_,
           events_,
           disk_,
           stalls_,
           disk_policy_,
           disk_reads_,
           std::make_shared<partition::HeadPool>(
               partition::HeadPool::Limits{options.limits.heads_max, options.cache_bytes}),
           streams_,
           log_,
           applier_,
           saver_,
           installer_,
           reads_,
           members_,
           splits_,
           proposer_,
           ephemeral_,
           maintenance_,
           transfers_,
           lifecycle_,
           timers_},
      host_(host),
      hooks_(hooks),
      engine_(engine),
      self_(self),
      options_(options),
      observer_(observer),
      events_(*host_.clock, options_.event_bytes),
      ephemeral_(all_),
      groups_(
          *host_.scheduler, hooks_, [this] { process(); },
          [this](Group& group) { process_group(group); }),
      streams_(host_, *this, engine_, options_),
      disk_(
          *host_.clock,
          [this](DiskWatch::Part part) {
            if (groups_.stopped()) return;
            part == DiskWatch::Part::kEngine ? saver_.retry_full_disk() : log_.retry_full_disk();
          },
          [this](std::string_view why) { hooks_.publish(DiskFull{std::string(why)}); }),
      stalls_(*host_.clock, options_.raft.election_timeout_max,
              [this] { disk_policy_.report_stall(); }),
      disk_policy_(all_),
      disk_reads_(host_, stalls_),
      log_(all_),
      applier_(all_),
      saver_(all_),
      installer_(all_),
      reads_(all_),
      members_(all_),
      splits_(all_),
      proposer_(all_),
      maintenance_(all_),
      transfers_(all_),
      lifecycle_(all_, std::move(range_owners)),
      timers_(all_) {}

void Groups::start() {
  groups_.is_started = true;
  maintenance_.size_cache();
  report_garbled_write();
  for (auto& group : groups_) {
    if (!group->replica.tail().empty()) report_damage(*group);
    if (observer_ && !group->install && !group->replica.status().stateless)
      observer_->on_state(self_, group->id, group->state);
    groups_.touch(*group);
    events_.load(group->id, engine_);
    if (!group->install && !group->replica.status().stateless)
      events_.begin(group->id, group->applied, group->state.last_version());
    if (!group->install && !group->state.is_derived()) maintenance_.work_soon();
    if (group->claim) hooks_.publish(RangeChanged{*group->claim});
    if (!group->install) splits_.recover_splits(*group);
  }
}

const raft::Replica* Groups::replica(PartitionId id) const {
  Group* group = groups_.find(id);
  return group ? &group->replica : nullptr;
}

partition::StateMachine* Groups::state(PartitionId id) {
  Group* group = groups_.find(id);
  return group && !group->install ? &group->state : nullptr;
}

std::vector<PartitionId> Groups::ids() const {
  std::vector<PartitionId> ids;
  for (const auto& [id, group] : groups_.by_id())
    if (!members_.is_resting(*group)) ids.push_back(id);
  return ids;
}

LoopCounters Groups::counters() const {
  LoopCounters counters = groups_.counters;
  counters.store_bytes = engine_.stored_bytes();
  counters.store = engine_.usage();
  counters.memory = {.keys = all_.heads_->bytes(),
                     .events = events_.bytes(),
                     .ephemeral = ephemeral_.bytes()};
  counters.key_hits = all_.heads_->hits();
  counters.key_misses = all_.heads_->misses();
  counters.disk_fetches = disk_reads_.fetches();
  counters.disk_waits = disk_reads_.waits();
  for (const auto& group : groups_) {
    counters.writes_pending += group->writes.size();
    counters.memory.log += group->replica.log_bytes();
    counters.memory.operations += group->state.operation_bytes();
  }
  return counters;
}

std::vector<ReplicaStatus> Groups::statuses() const {
  std::vector<ReplicaStatus> statuses;
  for (const auto& [id, group] : groups_.by_id()) {
    if (members_.is_resting(*group)) continue;
    statuses.push_back({group->replica.status(),
                        group->install ? LogTime() : group->state.log_time(),
                        std::any_of(group->replica.configuration().voters.begin(),
                                    group->replica.configuration().voters.end(),
                                    [this](ReplicaId voter) { return voter.node != self_; })});
    // A change is reported as complete only once it is committed. Until then the loss of this node
    // can take the others back to the joint configuration, which needs the old majority.
    if (!group->replica.settled() && !group->replica.configuration().joint() && !group->install &&
        !MUTANT(uncommitted_members_reported))
      statuses.back().raft.configuration =
          std::make_shared<raft::Configuration>(members_.configuration_of(group->state, false));
  }
  return statuses;
}

std::vector<Shape> Groups::shapes(bool all) {
  std::vector<Shape> shapes;
  for (const auto& group : groups_) {
    const raft::Replica& replica = group->replica;
    if (!group->serves || !replica.can_serve() || groups_.stopped()) continue;
    Load& load = group->load;
    // The engine's estimate is best after a flush.
    const auto mark = engine_.flushed().find(group->id);
    const Index flushed = mark == engine_.flushed().end() ? Index() : mark->second.index;
    const auto bytes = [&] {
      const engine::RowRange records = partition::rows_of(group->state.descriptor()).front();
      return engine_.approximate_bytes(records.first, records.second) + group->state.unsaved_bytes();
    };
    // A compaction may shrink an idle partition. So a large one is measured again now and then.
    constexpr uint32_t kReportsBetweenLooks = 10;
    const bool has_shrunk = load.reported_bytes > partition::kValueBytesMax &&
                            ++load.reports % kReportsBetweenLooks == 0 &&
                            bytes() < load.reported_bytes / 4 * 3;
    if (has_shrunk || load.reported_applied != group->applied || load.reported_flushed != flushed) {
      load.reported_bytes = bytes();
    } else if (!all && load.reported_requests == load.requests) {
      continue;
    }
    load.reported_applied = group->applied;
    load.reported_flushed = flushed;
    load.reported_requests = load.requests;
    shapes.push_back({group->state.descriptor(), replica.term(), group->applied,
                      replica.configuration(), replica.settled(), group->state.is_frozen(),
                      load.reported_bytes, load.requests});
  }
  return shapes;
}

void Groups::receive(raft::Message message) {
  if (groups_.stopped() || FAULT_POINT(replica_hears_nothing)) return;
  Group* group = &lifecycle_.find_or_add(message.group);
  if (!group->claim && members_.placement_of(group->id).absorbed) return;
  const bool brings_entries =
      message.kind == raft::MessageKind::kAppend && !message.entries.empty();
  if (brings_entries && (FAULT_POINT(entries_are_lost) || !disk_policy_.takes_entries(*group)))
    return;
  if (group->stages.size() > 0 && message.kind == raft::MessageKind::kAppendReply &&
      !message.rejected)
    group->stages.reached(Stage::kFollowed, message.match.index, host_.clock->now(),
                          groups_.counters.stages);
  bool matters = group->replica.receive(host_.clock->now(), std::move(message));
  // Most messages of an idle cluster say that a leader lives, and no more.
  if (matters || group->replica.deadline() < group->armed) groups_.touch(*group);
}

void Groups::receive(const SnapshotReply& reply) {
  Group* group = groups_.find(reply.group);
  if (group && !groups_.stopped() && reply.to == group->replica.status().self)
    streams_.on_reply(reply);
}

void Groups::peer_disconnected(NodeId peer) {
  const Time now = host_.clock->now();
  for (auto& group : groups_) {
    const ReplicaId leader = group->replica.leader();
    if (leader.node != peer) continue;
    group->replica.peer_disconnected(now, leader);
    groups_.touch(*group);
  }
}

void Groups::wake(PartitionId id) {
  Group* group = groups_.find(id);
  if (group && !groups_.stopped()) timers_.wake(*group);
}

void Groups::watch(uint64_t id, WatchQuery query, EventLog::Done done) {
  for (auto& [partition, part] : query.parts)
    if (const Group* group = groups_.find(partition);
        group && group->replica.role() != raft::Role::kLeader)
      part.is_led &= !group->install && !disk_policy_.health().is_stalled;
  events_.watch(id, std::move(query), std::move(done));
}

void Groups::process() {
  proposer_.begin_turn();
  if (groups_.stopped()) return;
  reads_.start_round_if_due();
  // process_group never makes another group dirty; answers may (a hook may propose), and then a new
  // deferred process() follows in this same turn.
  std::vector<Group*> batch = groups_.take_dirty();
  for (Group* group : batch) {
    group->dirty = false;
    process_group(*group);
    if (groups_.stopped()) return;
  }
  streams_.send_due();
  hooks_.messages_sent();
  applier_.finish_applied();
  if (groups_.stopped()) return;
  for (Group* group : batch) timers_.arm(*group);
  groups_.recycle(batch);
  timers_.arm_timer();
  transfers_.consider_handed_over();
  saver_.consider_save();
  saver_.consider_flush();
}

static void share_followed_term(Group& group) {
  const uint64_t term = group.replica.confirmation().term.value();
  if (*group.followed_term != term) *group.followed_term = term;
}

void Groups::process_group(Group& group) {
  while (group.replica.has_ready()) {
    raft::Ready& ready = ready_;
    group.replica.take_ready(ready);
    share_followed_term(group);
    for (const raft::Message& message : ready.messages) {
      if (observer_) observer_->on_send(group.replica, message);
      hooks_.send(message);
    }
    if (ready.persist) log_.persist(group, *ready.persist);
    if (!ready.committed.empty()) {
      group.stages.reached(Stage::kCommitted, ready.committed.back().index, host_.clock->now(),
                           groups_.counters.stages);
      applier_.take(group, ready.committed);
    }
    if (ready.lost_leadership) step_down(group);
    streams_.keep_members(group.replica);
    for (ReplicaId to : ready.snapshots_due) {
      if (disk_policy_.health_of(to.node).is_stalled) {
        group.replica.snapshot_ended(to, group.replica.term());
        continue;
      }
      streams_.want({group.state.descriptor(), group.replica.status().self, to,
                     group.replica.term(), group.applied, group.state.horizon(),
                     group.young_until});
    }
    reads_.on_ready(group, ready);
    group.trim = std::max(group.trim, ready.trim);
    if (groups_.stopped()) return;
  }
  reads_.release_reads(group);
  if (group.replica.role() == raft::Role::kLeader) {
    proposer_.log_time(group);  // runs from the election on
    if (proposer_.has_timestamp(group)) proposer_.propose_held(group);
    maintenance_.arm_expiry(group);
    ephemeral_.take_over_if_logged(group);
  }
  if (bool serves = group.replica.can_serve();
      serves != std::exchange(group.serves, serves) && serves) {
    members_.on_serving(group);
    ++groups_.counters.elections;
    if (group.id == kMetaPartition) hooks_.publish(MetaServing{});
  }
  if (NodeId leader = group.replica.leader().node; leader != group.leader) {
    group.leader = leader;
    share_followed_term(group);
    hooks_.publish(
        LeaderChanged{group.id, leader, group.replica.status().self, group.followed_term});
  }
  if (group.replica.quiet() && group.replica.role() == raft::Role::kFollower)
    timers_.arm_quiet_probe();
  if (group.faulty || group.state_lost) look_at_damage(group);
  if (observer_) observer_->on_step(group.replica);
  disk_policy_.after_step(group);
  log_.transfer_if_slow(group);
  transfers_.after_step(group);
  ephemeral_.resume_if_still_leader(group);
  if (group.replica.has_ready()) groups_.touch(group);
}

// Ends the work of the term that the replica has led.
void Groups::step_down(Group& group) {
  const Error lost{ErrorCode::kNotLeader, "leadership was lost"};
  group.stages.clear();
  proposer_.fail_writes(group);
  reads_.fail_snapshots(group);
  splits_.end(group, fail(lost));
  ephemeral_.close(group, lost);
  group.expiry.end();
  if (disk_policy_.health().is_stalled) events_.answer_all();
  streams_.leadership_lost(group.id);
}

void Groups::stream_ended(PartitionId id, ReplicaId to, Term term) {
  Group* group = groups_.find(id);
  group->replica.snapshot_ended(to, term);
  groups_.touch(*group);
}

void Groups::was_committed(PartitionId id, raft::LogPosition position) {
  Group* group = groups_.find(id);
  group->replica.heard_committed(position);
  groups_.touch(*group);
}

// Nobody else may ever read what cannot be read.
void Groups::read_failed(const Error& error) {
  host_.scheduler->post(groups_.guard([this, error] {
    if (!groups_.stopped()) groups_.engine_failed(error);
  }));
}

uint64_t Groups::log_bytes(PartitionId id) const {
  const Group* group = groups_.find(id);
  return group ? group->replica.log_bytes() : 0;
}

}  // namespace kahuna::node
