#include "kahuna/node/replica/groups.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/replica/state/invariants.h"
#include "kahuna/node/replica/state/load_meter.h"
#include "runtime/probe.h"

namespace kahuna::node {

Groups::Groups(Host& host, Hooks& hooks, journal::Journal& journal, engine::Engine& engine,
               NodeId self, const ReplicaOptions& options, Observer* observer,
               std::shared_ptr<RangeOwners> range_owners)
    : host_(host),
      hooks_(hooks),
      journal_(journal),
      engine_(engine),
      self_(self),
      options_(options),
      observer_(observer),
      heads_(std::make_shared<partition::HeadPool>(
          partition::HeadPool::Limits{options.limits.heads_max, options.cache_bytes})),
      events_(*host_.clock, options_.event_bytes),
      ephemeral_memory_(options_.ephemeral_bytes, heads_),
      groups_(host_, hooks_, [this] { process(); }),
      placements_(self_),
      streams_(host_, *this, engine_, options_),
      disk_(*host_.clock, std::bind_front(&Groups::retry_full_disk, this),
            [this](std::string_view why) { groups_.publish(DiskFull{std::string(why)}); }),
      stalls_(*host_.clock, options_.raft.election_timeout_max,
              [this] { disk_policy_.report_stall(); }),
      slow_disk_(options_.slow_disk),
      disk_reads_(host_, stalls_),
      claims_(groups_, std::move(range_owners)),
      disk_policy_(host_, groups_, self_, options_, disk_, stalls_),
      damage_(host_, groups_, options_, placements_),
      log_(host_, groups_, journal_, engine_, options_, placements_, streams_, disk_, stalls_,
           slow_disk_, [this] { on_append_refused(); }),
      applier_(host_, groups_, options_, disk_reads_, *this),
      saver_(host_, groups_, engine_, options_, events_, streams_, disk_, stalls_, *this),
      proposer_(host_, groups_, hooks_, disk_, pace_, *this),
      reads_(host_, groups_, hooks_, engine_, options_, disk_, pace_,
             std::bind_front(&Proposer::prepare_snapshot, &proposer_)),
      memory_(host_, groups_, options_, *heads_, saver_, proposer_),
      ephemeral_(host_, groups_, options_, ephemeral_memory_, proposer_),
      maintenance_(host_, groups_, hooks_, engine_, options_, disk_reads_, pace_, proposer_,
                   saver_),
      transfers_(host_, groups_, hooks_, options_, slow_disk_, disk_policy_, proposer_, ephemeral_),
      splits_(host_, groups_, hooks_, engine_, options_, placements_, disk_reads_, claims_,
              proposer_, saver_, ephemeral_, maintenance_),
      installer_(host_, groups_, hooks_, engine_, options_, claims_, reads_, saver_),
      lifecycle_(host_, groups_, journal_, engine_, self_, options_, observer_, heads_, events_,
                 placements_, claims_, damage_, log_, maintenance_, installer_, *this),
      members_(host_, groups_, options_, placements_, reads_, ephemeral_, transfers_),
      timers_(host_, groups_, options_, placements_, disk_policy_, maintenance_) {}

void Groups::start() {
  is_started_ = true;
  memory_.review();
  damage_.report_garbled_write();
  for (auto& group : groups_) {
    if (!group->replica.tail().empty()) damage_.report_damage(*group);
    if (observer_ && !group->install && !group->replica.status().stateless)
      observer_->on_state(self_, group->id, group->state);
    groups_.touch(*group);
    events_.load(group->id, engine_);
    if (!group->install && !group->replica.status().stateless)
      events_.begin(group->id, group->applied(), group->state.last_version());
    if (!group->install && !group->state.is_derived()) maintenance_.work_soon();
    if (group->claim) groups_.publish(RangeChanged{*group->claim});
    if (!group->install) claims_.recover_splits(*group);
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
    if (!placements_.is_resting(*group)) ids.push_back(id);
  return ids;
}

LoopCounters Groups::counters() const {
  LoopCounters counters = groups_.counters();
  counters.store_bytes = engine_.stored_bytes();
  counters.store = engine_.usage();
  counters.memory = {.keys = heads_->bytes(),
                     .events = events_.bytes(),
                     .ephemeral = ephemeral_.bytes()};
  counters.key_hits = heads_->hits();
  counters.key_misses = heads_->misses();
  counters.disk_fetches = disk_reads_.fetches();
  counters.disk_waits = disk_reads_.waits();
  for (const auto& group : groups_) {
    if (group->leadership) counters.writes_pending += group->leadership->proposals->writes.size();
    counters.memory.log += group->replica.log_bytes();
    counters.memory.operations += group->state.operation_bytes() + group->ephemeral_reply_bytes();
  }
  return counters;
}

std::vector<ReplicaStatus> Groups::statuses() const {
  std::vector<ReplicaStatus> statuses;
  for (const auto& [id, group] : groups_.by_id()) {
    if (placements_.is_resting(*group)) continue;
    statuses.push_back({group->replica.status(),
                        group->install ? LogTime() : group->state.log_time(),
                        std::any_of(group->replica.configuration().voters.begin(),
                                    group->replica.configuration().voters.end(),
                                    [this](ReplicaId voter) { return voter.node != self_; })});
    // A change is reported as complete only once it is committed. Until then the loss of this node
    // can take the others back to the joint configuration, which needs the old majority.
    if (!group->replica.settled() && !group->replica.configuration().joint() && !group->install)
      statuses.back().raft.configuration =
          std::make_shared<raft::Configuration>(placements_.configuration_of(group->state, false));
  }
  return statuses;
}

std::vector<Shape> Groups::shapes(bool all) {
  std::vector<Shape> shapes;
  for (const auto& group : groups_) {
    if (!group->leads() || !group->leadership->serves || !group->replica.can_serve()) continue;
    if (groups_.stopped()) break;
    if (auto shape = LoadMeter::report(*group, engine_, all)) shapes.push_back(*std::move(shape));
  }
  return shapes;
}

void Groups::receive(raft::Message message) {
  if (groups_.stopped() || FAULT_POINT(replica_drops_messages)) return;
  Group* group = &lifecycle_.find_or_add(message.group);
  if (!group->claim && placements_.of(group->id).absorbed) return;
  const bool brings_entries =
      message.kind == raft::MessageKind::kAppend && !message.entries.empty();
  if (brings_entries && (FAULT_POINT(entries_are_lost) || !disk_policy_.takes_entries(*group) ||
                         !memory_.takes(message)))
    return;
  if (message.kind == raft::MessageKind::kAppendReply && !message.rejected)
    groups_.reached(*group, Stage::kFollowed, message.match.index, host_.clock->now());
  bool matters = group->replica.receive(host_.clock->now(), std::move(message));
  // Most messages of an idle cluster say that a leader lives, and no more.
  if (matters || group->replica.deadline() < group->timers->armed) groups_.touch(*group);
}

void Groups::receive(SnapshotPart part) {
  if (groups_.stopped() || placements_.of(part.group).absorbed) return;
  Group& group = lifecycle_.find_or_add(part.group);
  installer_.receive(group, std::move(part));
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
  if (group && !groups_.stopped()) groups_.wake(*group);
}

void Groups::watch(uint64_t id, WatchQuery query, EventLog::Done done) {
  for (auto& [partition, part] : query.parts)
    if (const Group* group = groups_.find(partition);
        group && group->replica.role() != raft::Role::kLeader)
      part.is_led &= !group->install && !disk_policy_.health().is_stalled;
  events_.watch(id, std::move(query), std::move(done));
}

Result<> Groups::propose(PartitionId id, partition::Command&& command, Token token) {
  Group* group = groups_.find(id);
  if (!group) return fail(ErrorCode::kWrongPartition, "this node does not host the partition");
  if (partition::properties_of(command.kind).needs_saved_state)
    return splits_.begin(*group, command, token);
  return proposer_.propose(*group, std::move(command), token);
}

void Groups::place(PartitionId id, Placement placement) {
  if (groups_.stopped()) return;
  placements_.set(id, std::move(placement));
  const Placement& known = placements_.of(id);
  Group* group = known.wanted.has(self_) ? &lifecycle_.find_or_add(id) : groups_.find(id);
  if (!group) return;
  std::vector<ReplicaId> others = known.wanted.voters;
  others.insert(others.end(), known.wanted.learners.begin(), known.wanted.learners.end());
  Placements::acquaint(*group, others);
  if (!is_started_) return;
  if (known.absorbed) return lifecycle_.vacate(*group);
  if (!group->claim) groups_.touch(*group);  // it may have rested
  if (group->replica.role() == raft::Role::kLeader) members_.move_members_soon();
}

void Groups::reassign_to(Wanted successors) {
  placements_.set_successors(std::move(successors));
  members_.move_members_soon();
}

void Groups::process() {
  proposer_.begin_turn();
  if (groups_.stopped()) return;
  reads_.start_round_if_due();
  // process_group never makes another group dirty; answers may (a hook may propose), and then a new
  // deferred process() follows in this same turn.
  std::vector<Group*> batch = groups_.take_dirty();
  for (Group* group : batch) {
    GroupTable::clean(*group);
    process_group(*group);
    if (groups_.stopped()) return;
  }
  streams_.send_due();
  hooks_.messages_sent();
  finish_applied();
  if (groups_.stopped()) return;
  for (Group* group : batch) timers_.arm(*group);
  groups_.recycle(batch);
  reads_.arm_round_timer();
  timers_.arm_timer();
  transfers_.consider_handed_over();
  saver_.consider_save();
  saver_.consider_flush();
}

static void share_followed_term(Group& group) {
  const uint64_t term = group.replica.confirmation().term.value();
  if (*group.published->followed_term != term) *group.published->followed_term = term;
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
      groups_.reached(group, Stage::kCommitted, ready.committed.back().index, host_.clock->now());
      applier_.take(group, ready.committed);
    }
    if (ready.lost_leadership) step_down(group);
    streams_.keep_members(group.replica);
    for (ReplicaId to : ready.snapshots_due) {
      if (!disk_policy_.takes_snapshot(to.node)) {
        group.replica.snapshot_ended(to, group.replica.term());
        continue;
      }
      streams_.want({group.state.descriptor(), group.replica.status().self, to,
                     group.replica.term(), group.applied(), group.state.horizon(),
                     *group.young_until});
    }
    reads_.on_ready(group, ready);
    LogWriter::on_trim(group, ready.trim);
    if (groups_.stopped()) return;
  }
  reads_.release_reads(group);
  if (group.replica.role() == raft::Role::kLeader && !group.leadership) begin_term(group);
  if (group.leads()) lead(group);
  if (NodeId leader = group.replica.leader().node; leader != group.published->leader) {
    group.published.own_.leader = leader;
    share_followed_term(group);
    groups_.publish(
        LeaderChanged{group.id, leader, group.replica.status().self, group.published->followed_term});
  }
  if (group.replica.quiet() && group.replica.role() == raft::Role::kFollower)
    timers_.arm_quiet_probe();
  damage_.after_step(group);
  if (observer_) observer_->on_step(group.replica);
  if (observer_ && observer_->checks_invariants()) check_invariants(group);
  if (disk_policy_.health().is_stalled && !group.leads()) reads_.fail_waiting(group);  // DSK2
  transfers_.after_step(group);
  if (group.replica.has_ready()) groups_.touch(group);
}

void Groups::begin_term(Group& group) {
  groups_.begin_term(group);
  proposer_.begin_term(group);
  transfers_.begin_term(group);
  maintenance_.reload_deadlines(group);
  maintenance_.check_transactions_soon();
}

void Groups::lead(Group& group) {
  proposer_.report_clocks_if_due(group);
  if (proposer_.has_timestamp(group)) proposer_.propose_held(group);
  maintenance_.arm_expiry(group);
  ephemeral_.take_over_if_logged(group);
  const bool serves = group.replica.can_serve();
  if (std::exchange(group.leadership->serves.own_, serves) || !serves) return;
  members_.on_serving(group);
  ++groups_.counters().elections;
  if (group.id == kMetaPartition) groups_.publish(MetaServing{});
}

// A term that began and ended in one turn has no Leadership.
void Groups::step_down(Group& group) {
  if (group.leadership) {
    const Error lost{ErrorCode::kNotLeader, "leadership was lost"};
    proposer_.fail_writes(group);
    reads_.fail_snapshots(group);
    splits_.end(group, fail(lost));
    ephemeral_.close(group, lost);
    GroupTable::end_term(group);
  }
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

bool Groups::quorum_awaits_snapshot(PartitionId id) const {
  const Group* group = groups_.find(id);
  return group && group->replica.quorum_awaits_snapshot(host_.clock->now());
}

uint64_t Groups::log_bytes(PartitionId id) const {
  const Group* group = groups_.find(id);
  return group ? group->replica.log_bytes() : 0;
}

}  // namespace kahuna::node
