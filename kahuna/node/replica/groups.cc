#include "kahuna/node/replica/groups.h"

#include <algorithm>

#include "kahuna/node/replica/groups_group.h"
#include "kahuna/partition/keyspaces.h"
#include "kahuna/partition/kinds.h"
#include "kahuna/partition/reshape.h"
#include "kahuna/partition/rows.h"
#include "kahuna/partition/transactions.h"
#include "kahuna/raft/recovery.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {

// Of a group: reads that may go on once more has been applied.
constexpr size_t kReadsWaitingMax = 65'536;
// The loop stands still while it collects a partition's unsaved entries, so a hot one is saved in steps.
constexpr size_t kSaveStepEntries = 1024;

// `list` was worked off; its memory serves the next one.
template <class T>
static void use_again(std::vector<T>& next, std::vector<T>& list) {
  list.clear();
  if (next.empty()) next.swap(list);
}

// K2 of partition/kinds.h.
static Result<> allows(SemanticLevel level, const partition::Command& command) {
  const partition::Kind* kind = partition::find_kind(command.kind);
  if (kind && kind->level <= level) return {};
  return fail(ErrorCode::kVersion,
              "this cluster does not know '" + std::string(kind ? kind->name : "this command") +
                  "' yet: it will once all of its members run a version that does");
}

Groups::Groups(Host& host, Hooks& hooks, journal::Journal& journal, engine::Engine& engine,
               NodeId self, const Options& options, Observer* observer,
               std::shared_ptr<Holdings> holdings)
    : host_(host),
      hooks_(hooks),
      journal_(journal),
      engine_(engine),
      self_(self),
      options_(options),
      observer_(observer),
      events_(*host.clock, options.event_bytes),
      ephemeral_memory_(options.ephemeral_bytes),
      holdings_(std::move(holdings)),
      streams_(host, *this, engine, options),
      hand_overs_(
          [this](Token token, Result<> moved) { hooks_.on_transfer(token, std::move(moved)); },
          [this](PartitionId id) { prepare_hand_over(*find(id)); }),
      disk_(
          *host.clock, [this](DiskWatch::Part part) { retry_full(part); },
          [this](std::string_view why) { hooks_.on_disk_full(why); }),
      slow_disk_(options.slow_disk) {
  journal_.set_memory([this](PartitionId id, Index index) { return held(id, index); });
}

Groups::~Groups() {
  journal_.set_memory(nullptr);
  host_.clock->cancel(timer_);
  host_.clock->cancel(round_timer_);
  host_.clock->cancel(stall_timer_);
  host_.clock->cancel(flush_timer_);
  host_.clock->cancel(flush_soon_timer_);
  host_.clock->cancel(hand_over_timer_);
  host_.clock->cancel(probe_timer_);
  host_.clock->cancel(members_timer_);
  host_.clock->cancel(work_timer_);
  host_.clock->cancel(tend_timer_);
}

Result<partition::StateMachine> Groups::open_state(const partition::Descriptor& descriptor) {
  auto state =
      partition::StateMachine::open(engine_, descriptor, options_.limits,
                                    host_.random("hash tables", descriptor.id.value()).next());
  if (state && !state->members().empty() && !raft::decode_configuration(as_bytes(state->members())))
    return fail(ErrorCode::kDamaged,
                "partition " + std::to_string(descriptor.id.value()) + ": malformed members row");
  if (state)
    state->ask_before_reshapes([this](const auto& next) { return may_reshape(*find(next.id), next); });
  return state;
}

void Groups::start() {
  started_ = true;
  for (auto& group : groups_) {
    if (group->faulty) report_damage(*group);
    if (observer_ && !group->install && !group->replica.status().stateless)
      observer_->on_state(self_, group->id, group->state);
    touch(*group);
    events_.load(group->id, engine_);
    if (!group->install && !group->replica.status().stateless)
      events_.begin(group->id, group->applied, group->state.last_version());
    if (!group->install && !group->state.is_derived()) work_soon();
    if (group->claim) tell_described(*group->claim);
    if (!group->install) recall_splits(*group);
  }
}

Groups::Group* Groups::find(PartitionId id) const {
  // On a node's only loop ids are dense from 0; otherwise they are searched.
  if (id.value() < groups_.size() && groups_[id.value()]->id == id)
    return groups_[id.value()].get();
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second;
}

const raft::Replica* Groups::replica(PartitionId id) const {
  Group* group = find(id);
  return group ? &group->replica : nullptr;
}

partition::StateMachine* Groups::state(PartitionId id) {
  Group* group = find(id);
  return group && !group->install ? &group->state : nullptr;
}

std::vector<PartitionId> Groups::ids() const {
  std::vector<PartitionId> ids;
  for (const auto& [id, group] : by_id_)
    if (!is_resting(*group)) ids.push_back(id);
  return ids;
}

LoopCounters Groups::counters() const {
  LoopCounters counters = counters_;
  counters.store_bytes = engine_.stored_bytes();
  for (const auto& group : groups_) counters.writes_pending += group->writes.size();
  return counters;
}

std::vector<ReplicaStatus> Groups::statuses() const {
  std::vector<ReplicaStatus> statuses;
  for (const auto& [id, group] : by_id_) {
    if (is_resting(*group)) continue;
    statuses.push_back({group->replica.status(),
                        group->install ? LogTime() : group->state.log_time(),
                        std::any_of(group->replica.configuration().voters.begin(),
                                    group->replica.configuration().voters.end(),
                                    [this](ReplicaId voter) { return voter.node != self_; })});
  }
  return statuses;
}

// --- inputs ---

void Groups::receive(raft::Message message) {
  if (stopped_ || FAULT_POINT(replica_hears_nothing)) return;
  Group* group = &find_or_add(message.group);
  if (!group->claim && placement_of(group->id).absorbed) return;
  const bool brings_entries =
      message.kind == raft::MessageKind::kAppend && !message.entries.empty();
  if (brings_entries && FAULT_POINT(entries_are_lost)) return;
  if (group->stages.size() > 0 && message.kind == raft::MessageKind::kAppendReply &&
      !message.rejected)
    group->stages.reached(Stage::kFollowed, message.match.index, host_.clock->now(),
                          counters_.stages);
  bool matters = group->replica.receive(host_.clock->now(), std::move(message));
  // Most messages of an idle cluster say that a leader lives, and no more.
  if (matters || group->replica.deadline() < group->armed) touch(*group);
}

Result<> Groups::propose(PartitionId id, const partition::Command& command, Token token) {
  Group* group = find(id);
  if (!group) return fail(ErrorCode::kWrongPartition, "this node does not host the partition");
  if (stopped_) return fail(ErrorCode::kUnavailable, "this node is stopping");
  if (disk_.is_full())
    return fail(ErrorCode::kNoSpace, "the disk of node '" + options_.name +
                                         "' is full: it takes no writes until there "
                                         "is room (reads go on); free some space there");
  if (!group->stalled_persists.empty())
    return fail(ErrorCode::kOverloaded,
                "the disk of node '" + options_.name + "' cannot keep up at the moment");
  partition::Command const* proposed = &command;
  partition::Command judged;
  if (MUTANT(condition_at_propose) && group->replica.role() == raft::Role::kLeader) {
    auto record = group->state.get(command.key);
    bool exists = record && record->has_value();
    const partition::Conditions& c = command.conditions;
    if ((c.if_exists && !exists) || (c.if_absent && exists) ||
        (c.if_value && (exists ? (*record)->value : std::string()) != *c.if_value) ||
        (c.if_revision && exists && (*record)->revision != *c.if_revision)) {
      partition::Reply reply{
          .outcome = partition::Outcome::kNotSet,
          .revision = exists ? (*record)->revision : Revision()};
      host_.scheduler->post(guarded([this, token, reply] { hooks_.on_write(token, reply); }));
      return {};
    }
    judged = command;
    judged.conditions = {};
    proposed = &judged;
  }
  if (group->replica.role() != raft::Role::kLeader) {
    wake(*group);
    return fail(ErrorCode::kNotLeader, "this node does not lead the partition");
  }
  log_time(*group);
  RETURN_IF_ERROR(allows(std::max(level_of(*group), command.level), command));
  if (partition::is_reshape(command.kind) && command.kind != partition::kUnfreeze)
    return begin_reshape(*group, command, token);
  if (group->state.is_frozen() && command.kind != partition::kUnfreeze) return fail(being_merged());
  if (!command.key.empty()) group->load.note(command.key);
  if (!is_timely(*group)) return hold(group->held, *proposed, token);
  if (!group->held.empty()) become_timely(*group);
  const bool has_barriers = !group->barriers.empty() || !group->barred.empty();
  if (has_barriers && waits_at_barrier(*group, *proposed, token)) return {};
  return propose_now(*group, *proposed, token);
}

Result<> Groups::propose_now(Group& group, const partition::Command& command, Token token) {
  partition::Command proposed = command;
  heard_.version = std::max({heard_.version, hooks_.heard(), command.heard});
  proposed.heard = heard_.version;
  const SemanticLevel level = std::max(level_of(group), command.level);
  ASSIGN_OR_RETURN(raft::LogPosition at,
                   group.replica.propose(host_.clock->now(), raft::EntryKind::kCommand,
                                         partition::encode(proposed, log_time(group)), level));
  CHECK(group.writes.empty() || group.writes.back().at.index < at.index);
  group.writes.push_back({at, token});
  group.last_stamp = log_time(group);
  group.stages.proposed(at.index, host_.clock->now());
  group.stages.received(command.received, counters_.stages);
  group.last_writes.proposed(proposed, at.index);
  if (!group.barriers.empty()) group.barriers.proposed(proposed);
  touch(group);
  return {};
}

Result<> Groups::read(PartitionId id, Token token, Timestamp at, const partition::Query* query) {
  Group* group = find(id);
  if (!group) return fail(ErrorCode::kWrongPartition, "this node does not host the partition");
  if (stopped_) return fail(ErrorCode::kUnavailable, "this node is stopping");
  if (group->replica.role() != raft::Role::kLeader) {
    wake(*group);
    return fail(ErrorCode::kNotLeader, "this node does not lead the partition");
  }
  if (disk_.is_full() && !group->stalled_entries.empty())
    return fail(ErrorCode::kNoSpace,
                "the disk of node '" + options_.name +
                    "' is full: it could not apply all that was "
                    "written and answers no reads until there is room; free some space there");
  // They are asked anew when their time is over, and what holds them up may last: a full disk, a
  // busy engine.
  if (group->reads.size() >= kReadsWaitingMax)
    return fail(ErrorCode::kOverloaded,
                "too many reads wait until this node has applied what was written");
  if (query && query->kind == partition::kKeyspaceAwait && await_revision(*group, token, *query))
    return {};
  if (query && query->kind != partition::kReplicas && query->kind != partition::kListPart)
    group->load.note(query->key);
  // A read of a transaction that is judged again at its commit need not be confirmed now.
  if (query && query->kind == partition::kTxnRead && query->limit == 0) {
    group->reads.push_back({group->applied, token});
    touch(*group);
    return {};
  }
  if (at != kLatest) RETURN_IF_ERROR(begin_snapshot(*group, token, at, query));
  if (auto index = group->replica.lease_read(host_.clock->now())) {
    SOMETIMES(read_needs_no_round);
    group->reads.push_back({needed_by(*group, token, *index), token});
    touch(*group);
    return {};
  }
  queued_reads_.push_back({id, token});
  touch(*group);
  return {};
}

// --- leadership handed over ---

Result<> Groups::transfer(PartitionId id, NodeId to, Token token) {
  Group* group = find(id);
  if (!group) return fail(ErrorCode::kWrongPartition, "this node does not host the partition");
  if (stopped_) return fail(ErrorCode::kUnavailable, "this node is stopping");
  if (group->reshaping || (group->begins_ephemeral && !group->ephemeral))
    return fail(ErrorCode::kUnavailable, "the partition is busy; try again in a moment");
  const auto begin = [this, group, to, token]() -> Result<> {
    RETURN_IF_ERROR(hand_overs_.ask(group->replica, host_.clock->now(), to, token));
    host_.clock->call_at(host_.clock->now() + options_.request_timeout,
                         guarded([this, group, token] { hand_overs_.time_out(group->id, token); }));
    touch(*group);
    return {};
  };
  if (group->replica.role() != raft::Role::kLeader || !group->ephemeral) return begin();
  leave_ephemeral(*group, [this, group, token, begin] {
    if (auto begun = begin(); !begun) hooks_.on_transfer(token, std::move(begun));
    touch(*group);
  });
  return {};
}

void Groups::hand_over(Callback<void()> done) {
  handed_over_ = std::move(done);
  retired_ = true;
  const Time now = host_.clock->now();
  for (auto& group : groups_) {
    ++halves_leaving_;
    leave_ephemeral(*group, [this, left = group.get()] {
      --halves_leaving_;
      hand_overs_.retire(left->replica, host_.clock->now());
      if (left->replica.has_ready()) touch(*left);
      consider_handed_over();
    });
  }
  hand_over_timer_ =
      host_.clock->call_at(now + options_.raft.election_timeout_max * 2, guarded([this] {
                             SOMETIMES(node_hands_over_in_vain);
                             hand_over_timer_ = 0;
                             std::exchange(handed_over_, {})();
                           }));
  consider_handed_over();
}

void Groups::consider_handed_over() {
  if (!hand_over_timer_ || halves_leaving_ > 0 || hand_overs_.leaving() > 0) return;
  if (!last_entries_are_durable()) return;
  host_.clock->cancel(std::exchange(hand_over_timer_, 0));
  host_.scheduler->post(std::exchange(handed_over_, {}));
}

void Groups::touch(Group& group) {
  if (!group.dirty) {
    group.dirty = true;
    dirty_.push_back(&group);
  }
  schedule();
}

void Groups::schedule() {
  if (std::exchange(process_scheduled_, true)) return;
  host_.scheduler->defer(guarded([this] { process(); }));
}

// --- once a turn ---

void Groups::process() {
  process_scheduled_ = false;
  question_of_turn_ = 0;
  if (stopped_) return;
  if (!queued_reads_.empty() && (round_outstanding_ == 0 || host_.clock->now() >= round_deadline_))
    start_round();
  // process_group never makes another group dirty; answers may (a hook may propose), and then a new
  // deferred process() follows in this same turn.
  std::vector<Group*> batch;
  batch.swap(dirty_);
  for (Group* group : batch) {
    group->dirty = false;
    process_group(*group);
    if (stopped_) return;
  }
  streams_.send_due();
  hooks_.messages_sent();
  finish_applied();
  if (stopped_) return;
  for (Group* group : batch) arm(*group);
  use_again(dirty_, batch);
  arm_timer();
  consider_handed_over();
  consider_save();
  consider_flush();
}

void Groups::process_group(Group& group) {
  while (group.replica.has_ready()) {
    raft::Ready& ready = ready_;
    group.replica.take_ready(ready);
    for (const raft::Message& message : ready.messages) {
      if (observer_) observer_->on_send(group.replica, message);
      hooks_.send(message);
    }
    if (ready.persist) persist(group, *ready.persist);
    if (!ready.committed.empty()) {
      group.stages.reached(Stage::kCommitted, ready.committed.back().index, host_.clock->now(),
                           counters_.stages);
      apply(group, ready.committed);
    }
    if (ready.lost_leadership) {
      group.stages.clear();
      fail_writes(group);
      fail_snapshots(group);
      end_reshape(group, fail(ErrorCode::kNotLeader, "leadership was lost"));
      fail_ephemeral(group, {ErrorCode::kNotLeader, "leadership was lost"});
      group.expiry.end();
      streams_.leadership_lost(group.id);
    }
    streams_.keep_members(group.replica);
    for (ReplicaId to : ready.snapshots_due)
      streams_.want({group.state.descriptor(), group.replica.status().self, to,
                     group.replica.term(), group.applied, group.state.horizon(), group.young_until});
    for (const raft::ReadGrant& grant : ready.granted_reads) {
      group.reads.push_back({needed_by(group, grant.token, grant.index), grant.token});
      round_part_done();
    }
    for (raft::ReadToken token : ready.refused_reads) {
      round_part_done();
      end_read(group, token,
               fail(ErrorCode::kNotLeader, "leadership was lost before it was confirmed"));
    }
    group.trim = std::max(group.trim, ready.trim);
    if (stopped_) return;
  }
  release_reads(group);
  if (group.replica.role() == raft::Role::kLeader) {
    log_time(group);  // runs from the election on
    if (is_timely(group) && !group.held.empty()) become_timely(group);
    arm_expiry(group);
    // Only the replicas of this moment have a half that was left, so it is taken over before the members change.
    if (group.state.has_whole_ephemeral() && !group.ephemeral && !group.begins_ephemeral &&
        !group.reshaping && group.replica.can_serve() && !group.replica.transferring())
      begin_ephemeral(group, partition::EphemeralBegin::kTakesOver);
  }
  if (bool serves = group.replica.can_serve();
      serves != std::exchange(group.serves, serves) && serves) {
    const Wanted& wanted = placement_of(group.id).wanted;
    const bool goes_on = !members_timer_ && !wanted.voters.empty() && !is_there(group.replica, wanted);
    if (goes_on && !MUTANT(next_leader_forgets_a_wish)) move_members_soon();
    ++counters_.elections;
    hooks_.on_serving(group.id);
  }
  if (NodeId leader = group.replica.leader().node; leader != group.leader) {
    group.leader = leader;
    hooks_.on_leader(group.id, leader);
  }
  if (group.replica.quiet() && group.replica.role() == raft::Role::kFollower) arm_quiet_probe();
  if (group.faulty || group.state_lost) look_at_damage(group);
  if (observer_) observer_->on_step(group.replica);
  consider_giving_way(group);
  const bool leaves_half = group.leaving && group.leaving->then;
  if (hand_overs_.active() && !leaves_half)
    hand_overs_.look(group.replica, host_.clock->now());
  consider_staying(group);
  if (group.replica.has_ready()) touch(group);
}

void Groups::persist(Group& group, const raft::Persist& persist) {
  if (!group.stalled_persists.empty()) {
    group.stalled_persists.push_back(persist);
    return;
  }
  raft::WriteId id = persist.id;
  PartitionId partition = group.id;
  const Index last = persist.entries.empty() ? Index() : persist.entries.back().index;
  const Time now = host_.clock->now();
  auto queued = FAULT_POINT(journal_refuses_an_append)
                    ? Result<>(fail(ErrorCode::kOverloaded, "fault point"))
                    : journal_.append(partition, persist,
                                      guarded([this, partition, id, last, now] {
                                        on_persisted(partition, id, last, now);
                                      }));
  if (queued) {
    group.journaled_hard_state = persist.hard_state;
    if (!persist.entries.empty()) group.journaled = last;
    group.stages.reached(Stage::kQueued, last, now, counters_.stages);
    return;
  }
  SOMETIMES(journal_refused_an_append);
  if (queued.error().code != ErrorCode::kOverloaded && queued.error().code != ErrorCode::kNoSpace) {
    stopped_ = true;
    hooks_.on_stopped(queued.error());
    return;
  }
  group.stalled_persists.push_back(persist);
  if (queued.error().code == ErrorCode::kNoSpace)
    disk_.found_full(DiskWatch::Part::kJournal, queued.error().text);
  retry_soon();
}

void Groups::retry_soon() {
  if (!stall_timer_)
    stall_timer_ = host_.clock->call_at(host_.clock->now() + kStallRetry,
                                        guarded([this] { retry_stalled(); }));
}

void Groups::on_persisted(PartitionId id, raft::WriteId write, Index last, Time began) {
  Group* group = find(id);
  const Time now = host_.clock->now();
  counters_.syncs.note(now - began);
  group->stages.reached(Stage::kWriting, last, journal_.statistics().batch_began, counters_.stages);
  group->stages.reached(Stage::kSynced, last, now, counters_.stages);
  if (group->replica.role() == raft::Role::kLeader)
    slow_disk_.synced(began, group->replica.holds_up_since(), now);
  group->replica.persisted(now, write);
  touch(*group);
}

void Groups::retry_stalled() {
  stall_timer_ = 0;
  if (stopped_) return;
  for (auto& group : groups_) {
    std::deque<raft::Persist> waiting;
    waiting.swap(group->stalled_persists);
    while (!waiting.empty()) {
      raft::Persist next = std::move(waiting.front());
      waiting.pop_front();
      persist(*group, std::move(next));
      if (stopped_) return;
    }
  }
  if (std::exchange(save_refused_, false)) write_batch();
  if (!stopped_ && !too_much_unsaved() && !MUTANT(stalled_entries_forgotten)) apply_stalled();
  if (!stopped_) consider_save();
}

// --- apply ---

bool Groups::too_much_unsaved() const {
  return unsaved_entries_ >= options_.save_entries * options_.unsaved_factor ||
         unsaved_bytes_ >= options_.save_bytes * options_.unsaved_factor;
}

void Groups::apply(Group& group, std::vector<raft::Entry>& entries) {
  size_t next = 0;
  if (group.stalled_entries.empty()) {
    if (MUTANT(apply_out_of_order) && entries.size() >= 2) std::swap(entries[0], entries[1]);
    for (; next < entries.size() && !too_much_unsaved(); ++next) {
      const bool applied = apply_one(group, entries[next]);
      if (stopped_) return;
      if (!applied) break;
    }
  }
  if (next > 0) {
    group.stages.reached(Stage::kApplied, group.applied, host_.clock->now(), counters_.stages);
    if (std::find(applied_.begin(), applied_.end(), &group) == applied_.end())
      applied_.push_back(&group);
    if (!std::exchange(group.unsaved, true)) unsaved_.push_back(&group);
    if (group.state.unsaved_entries() >= kSaveStepEntries && !states_due()) save_first(group);
  }
  if (next == entries.size()) return;
  SOMETIMES(apply_waits_for_the_engine);
  apply_stalled_ = true;
  group.stalled_entries.insert(
      group.stalled_entries.end(),
      std::make_move_iterator(entries.begin() + static_cast<ptrdiff_t>(next)),
      std::make_move_iterator(entries.end()));
}

bool Groups::apply_one(Group& group, const raft::Entry& entry) {
  if (!MUTANT(apply_out_of_order)) CHECK_EQ(entry.index, group.applied.next());
  const size_t unsaved = group.state.unsaved_bytes(), entries = group.state.unsaved_entries();
  const uint64_t generation = group.state.descriptor().generation;
  const bool was_frozen = group.state.is_frozen();
  auto reply = group.state.apply(entry);
  if (!reply) {
    reply.error().code == ErrorCode::kInUse ? retry_soon() : engine_failed(reply.error());
    return false;
  }
  const size_t bytes = group.state.unsaved_bytes() - unsaved;
  group.applied = std::max(group.applied, entry.index);
  unsaved_entries_ += group.state.unsaved_entries() - entries;
  unsaved_bytes_ += bytes;
  unflushed_bytes_ += bytes;
  heard_.add({reply->stamp, reply->version});
  events_.add(group.id, entry.index, group.state);
  if (group.replica.role() == raft::Role::kLeader) {
    for (const auto& change : group.state.changed()) group.expiry.changed(entry.index, change);
    if (!group.writes.empty() && group.writes.back().at.index > entry.index)
      group.expiry.held_up_writes(entry.index, group.state.changed().size(), host_.clock->now());
    group.expiry.applied(entry.index);
    note_versions(group, group.state.descriptor().generation != generation);
    if (!group.state.transactions().empty()) tend_soon();
    open_ephemeral(group, entry.index);
  } else {
    (void)group.state.take_ephemeral();
  }
  if (observer_) observer_->on_apply(self_, group.id, entry, *reply, group.state);
  while (!group.writes.empty() && group.writes.front().at.index <= entry.index) {
    const auto& write = group.writes.front();
    // fail_writes() comes before another leader's entry is durable here.
    CHECK_EQ(write.at.index, entry.index);
    CHECK_EQ(write.at.term, entry.term);
    answers_.push_back({write.token, *reply});
    if (reply->outcome == partition::Outcome::kBlocked)
      answers_.back().reply.body = refused_body(reply->body, entry.payload.view());
    group.writes.pop_front();
  }
  // Such an entry announces a split (begin_reshape).
  if (entry.kind == raft::EntryKind::kNoop && entry.level >= partition::kReshapeLevel)
    save_first(group);
  reshaped(group, generation, was_frozen);
  tell_applied(group, entry);
  return true;
}

void Groups::finish_applied() {
  std::vector<Group*> groups;
  groups.swap(applied_);
  for (Group* group : groups) {
    group->replica.applied(group->applied);
    release_reads(*group);
    if (!group->state.is_derived()) work_soon();
    if (group->replica.has_ready()) touch(*group);
    hooks_.on_applied(group->id);
  }
  use_again(applied_, groups);
  std::vector<Answer> answers;
  answers.swap(answers_);
  for (const Answer& answer : answers) hooks_.on_write(answer.token, answer.reply);
  events_.tell();
  use_again(answers_, answers);
}

void Groups::apply_stalled() {
  if (!std::exchange(apply_stalled_, false)) return;
  for (auto& group : groups_) {
    if (group->stalled_entries.empty()) continue;
    std::vector<raft::Entry> entries;
    entries.swap(group->stalled_entries);
    apply(*group, entries);
    if (stopped_) return;
    touch(*group);  // the entries may have set an earlier deadline
  }
  finish_applied();
}

void Groups::fail_writes(Group& group) {
  std::deque<Group::PendingWrite> writes;
  writes.swap(group.writes);
  if (!writes.empty()) SOMETIMES(leadership_lost_with_writes_pending);
  for (const auto& write : writes)
    hooks_.on_write(write.token, fail(ErrorCode::kUnknown,
                                      "leadership was lost before the write's outcome was known"));
  fail_held(group);
}

// --- reads ---

void Groups::start_round() {
  host_.clock->cancel(round_timer_);
  round_timer_ = 0;
  round_outstanding_ = 0;
  round_deadline_ = host_.clock->now() + kRoundPatience;
  std::vector<QueuedRead> reads;
  reads.swap(queued_reads_);
  for (const QueuedRead& read : reads) {
    Group* group = find(read.group);
    auto started = group->replica.read(host_.clock->now(), read.token);
    if (!started) {
      end_read(*group, read.token, fail(started.error()));
      continue;
    }
    ++round_outstanding_;
    touch(*group);
  }
}

void Groups::round_part_done() {
  // A late answer of an abandoned round may be counted for the next: it only starts one earlier.
  if (round_outstanding_ > 0) --round_outstanding_;
  if (queued_reads_.empty()) return;
  if (round_outstanding_ == 0) {
    // Another pass of this turn starts the next round.
    touch(*find(queued_reads_.front().group));
  }
}

void Groups::release_reads(Group& group) {
  if (!group.awaited.empty()) release_awaited(group);
  if (group.reads.empty()) return;
  std::vector<Group::WaitingRead> waiting;
  waiting.swap(group.reads);
  if (group.install) {
    for (const auto& read : waiting)
      end_read(group, read.token,
               fail(ErrorCode::kNotLeader, "this node's state is being replaced by a newer one"));
    return;
  }
  for (const auto& read : waiting) {
    if (group.applied >= read.index || MUTANT(read_before_applied)) {
      end_read(group, read.token, {});
    } else {
      SOMETIMES(read_waits_for_the_state);
      group.reads.push_back(read);
    }
  }
}

// --- timers ---

Time Groups::deadline_of(const Group& group) const {
  if (is_resting(group)) return Time::max();
  const Time deadline = group.replica.deadline();
  return group.replica.role() == raft::Role::kLeader ? std::min(deadline, group.expires_at)
                                                     : std::max(deadline, group.campaign_at);
}

void Groups::arm(Group& group) {
  Time deadline = deadline_of(group);
  if (deadline < group.armed) {
    group.armed = deadline;
    due_.push({deadline, group.position});
  }
}

// The earliest deadline. Those of followers move later with every heartbeat; entries of due_ learn
// of it here, when they have come to the top, so that nothing wakes up for a deadline that has
// moved.
Time Groups::next_due() {
  while (!due_.empty()) {
    auto [at, position] = due_.top();
    Group& group = *groups_[position];
    Time deadline = deadline_of(group);
    if (at == group.armed && deadline <= at) return at;
    due_.pop();
    if (at != group.armed) continue;  // superseded
    group.armed = deadline;
    if (deadline != Time::max()) due_.push({deadline, position});
  }
  return Time::max();
}

void Groups::arm_timer() {
  Time next = next_due();
  if (!queued_reads_.empty() && round_outstanding_ > 0 && !round_timer_) {
    round_timer_ = host_.clock->call_at(round_deadline_, guarded([this] {
                                          round_timer_ = 0;
                                          if (!queued_reads_.empty())
                                            touch(*find(queued_reads_.front().group));
                                        }));
  }
  if (next >= timer_at_) return;
  host_.clock->cancel(timer_);
  timer_at_ = next;
  timer_ = host_.clock->call_at(next, guarded([this] { on_timer(); }));
}

void Groups::on_timer() {
  timer_ = 0;
  timer_at_ = Time::max();
  Time now = host_.clock->now();
  size_t begun = 0;
  while (!due_.empty() && due_.top().first <= now) {
    Group& group = *groups_[due_.top().second];
    Time at = due_.top().first;
    due_.pop();
    if (at != group.armed) continue;  // superseded
    group.armed = Time::max();
    if (group.replica.role() == raft::Role::kLeader && group.expires_at <= now) expire(group);
    if (group.replica.deadline() <= now && !defer_campaign(group, now, begun)) {
      group.replica.on_timer(now);
      touch(group);
    }
    arm(group);
  }
  arm_timer();
}

}  // namespace kahuna::node
