#include "kahuna/node/replica/proposer.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/timeline_record.h"
#include "kahuna/node/replica/disk_policy.h"
#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/node/replica/group_timers.h"
#include "kahuna/node/replica/maintenance.h"
#include "kahuna/node/replica/split_merge.h"
#include "kahuna/partition/kinds.h"
#include "kahuna/partition/reshape.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// Commands that wait until their leader has a timestamp, on one loop.
constexpr size_t kHeldBytesMax = size_t{16} << 20;
constexpr size_t kHeldBytesEach = 256;

size_t bytes_of(const partition::Command& command) {
  return kHeldBytesEach + command.key.size() + command.value.size() + command.body.size() +
         (command.conditions.if_value ? command.conditions.if_value->size() : 0);
}

// A transaction of an old kind may use names or fields of a later level. Its sender has then learned
// of that level before this leader, and the replicas would refuse the entry as malformed.
bool needs_later_level(SemanticLevel level, const partition::Kind& kind,
                       const partition::Command& command) {
  if (level >= kCurrentSemanticLevel ||
      (!kind.checks_itself && command.key.size() <= partition::kKeyBytesMax))
    return false;
  const Payload entry = partition::encode(command, LogTime());
  return !partition::read_command(entry.view(), level) && partition::read_command(entry.view());
}

// KND2 of partition/kinds.h.
Result<> allows(SemanticLevel level, const partition::Command& command) {
  const partition::Kind* kind = partition::find_kind(command.kind);
  if (kind && kind->level <= level) {
    if (!needs_later_level(level, *kind, command)) return {};
    return fail(ErrorCode::kUnavailable,
                "the partition's leader does not know yet that all members are upgraded");
  }
  return fail(ErrorCode::kVersion,
              "this cluster does not know '" + std::string(kind ? kind->name : "this command") +
                  "' yet: it will once all of its members run a version that does");
}

bool has_conditions(const partition::Command& command) {
  const partition::Conditions& c = command.conditions;
  return c.if_exists || c.if_absent || c.if_value || c.if_revision;
}

// A refusal of these commands would lose the ephemeral store.
bool is_urgent(const Group& group, const partition::Command& command) {
  return command.kind == partition::kEphemeralPart ||
         (command.kind == partition::kEphemeralBegin && group.ephemeral);
}

}  // namespace

Result<> Proposer::propose(PartitionId id, const partition::Command& command, Token token) {
  Group* group = groups_.find(id);
  if (!group) return fail(ErrorCode::kWrongPartition, "this node does not host the partition");
  if (groups_.stopped()) return fail(ErrorCode::kUnavailable, "this node is stopping");
  if (group->replica.role() == raft::Role::kLeader && !is_urgent(*group, command))
    RETURN_IF_ERROR(disk_policy_.admit(*group, command));
  if (group->replica.role() == raft::Role::kLeader && !group->stalled_persists.empty() &&
      !is_urgent(*group, command))
    return fail(ErrorCode::kOverloaded,
                "the disk of node '" + options_.name + "' cannot keep up at the moment");
  if (MUTANT(condition_at_propose) && has_conditions(command))
    return check_conditions_early(*group, command, token);
  if (group->replica.role() != raft::Role::kLeader) {
    timers_.wake(*group);
    return fail(ErrorCode::kNotLeader, "this node does not lead the partition");
  }
  log_time(*group);
  RETURN_IF_ERROR(allows(std::max(level_of(*group), command.level), command));
  if (partition::is_reshape(command.kind) && command.kind != partition::kUnfreeze)
    return splits_.begin(*group, command, token);
  if (group->state.is_frozen() && command.kind != partition::kUnfreeze) return fail(being_merged());
  if (!command.key.empty()) group->load.note(command.key);
  maintenance_.pace.on_request(host_.clock->now());
  if (!has_timestamp(*group)) return hold(group->held, command, token);
  propose_held(*group);
  const bool has_barriers = !group->barriers.empty() || !group->barred.empty();
  if (has_barriers && waits_at_barrier(*group, command, token)) return {};
  return propose_versioned(*group, command, token);
}

Result<> Proposer::propose_now(Group& group, const partition::Command& command, Token token) {
  partition::Command proposed = command;
  high_water_.version = std::max(heard(), command.heard);
  proposed.heard = high_water_.version;
  const SemanticLevel level = std::max(level_of(group), command.level);
  ASSIGN_OR_RETURN(raft::LogPosition at,
                   group.replica.propose(host_.clock->now(), raft::EntryKind::kCommand,
                                         partition::encode(proposed, log_time(group)), level,
                                         is_urgent(group, command)));
  CHECK(group.writes.empty() || group.writes.back().at.index < at.index);
  group.writes.push_back({at, token});
  group.drawn = Timestamp(std::max(group.drawn, proposed.heard).value() | 1U);
  group.last_stamp = log_time(group);
  group.stages.proposed(at.index, host_.clock->now());
  group.stages.received(command.received, groups_.counters.stages);
  if (command.kind == partition::kSettle) group.state.note_commits(command.body);
  group.last_writes.proposed(proposed, at.index);
  if (!group.barriers.empty()) group.barriers.proposed(proposed);
  groups_.touch(group);
  return {};
}

void Proposer::fail_writes(Group& group) {
  std::deque<Group::PendingWrite> writes;
  writes.swap(group.writes);
  if (!writes.empty()) SOMETIMES(leadership_lost_with_writes_pending);
  for (const auto& write : writes)
    hooks_.on_write(write.token, fail(ErrorCode::kUnknown,
                                      "leadership was lost before the write's outcome was known"));
  fail_held(group);
}

// A group may know the cluster's level before this node's replica of meta does.
SemanticLevel Proposer::level_of(const Group& group) const {
  return std::max({level_, group.state.level(), group.log_level});
}

void Proposer::set_level(SemanticLevel level) {
  if (level <= level_) return;
  level_ = level;
  for (auto& group : groups_)
    if (group->replica.role() == raft::Role::kLeader) groups_.touch(*group);
}

// The newest unapplied command has the greatest log time (L1 of log_time.h).
LogTime Proposer::last_log_time(const Group& group) {
  const raft::Replica& replica = group.replica;
  for (Index i = replica.status().last.index; i > group.applied && !MUTANT(log_time_of_the_state);
       i = i.prev()) {
    const raft::Entry* entry = replica.entry(i);
    CHECK(entry != nullptr);
    if (entry->kind != raft::EntryKind::kCommand) continue;
    auto command = partition::read_command(entry->payload.view(), entry->level);
    if (!command) continue;  // nor does it count when it is applied
    SOMETIMES(log_time_goes_on_from_the_log);
    return std::max(command->log_time, group.state.log_time());
  }
  return group.state.log_time();
}

// The first call of a term comes in the turn of the election, and starts the term.
LogTime Proposer::log_time(Group& group) {
  Time now = host_.clock->now();
  if (MUTANT(log_time_of_the_wall_clock)) now = Time::from_nanos(host_.clock->wall().nanos());
  if (!group.log_clock.runs_in(group.replica.term())) {
    LogTime last = last_log_time(group);
    if (MUTANT(log_time_of_the_uptime)) last = LogTime(uint64_t(now.nanos() / 1'000'000));
    group.log_clock.start(group.replica.term(), last, now);
    group.last_stamp = last;
    begin_to_lead(group);
  }
  return group.log_clock.at(now);
}

LogTime Proposer::now(PartitionId id) {
  Group* group = groups_.find(id);
  if (!group) return {};
  if (group->replica.role() == raft::Role::kLeader) return log_time(*group);
  // A read that was confirmed may be answered after the leader has stepped down.
  SOMETIMES(read_is_answered_by_a_former_leader);
  return group->state.log_time();
}

// In the turn of the election, before anything is proposed.
void Proposer::begin_to_lead(Group& group) {
  group.timestamp_request = 0;
  group.has_timestamp = false;
  group.log_level = {};
  group.certain = {};
  group.barriers = {};
  group.shown = group.ephemeral_shown = {};
  group.last_writes.begin(group.replica.status().last.index);
  certify_soon(group);
  group.expiry.begin();
  maintenance_.check_transactions_soon();
  const raft::Replica& replica = group.replica;
  for (Index i = replica.status().last.index; i > group.applied; i = i.prev())
    if (const raft::Entry* entry = replica.entry(i))
      group.log_level = std::max(group.log_level, entry->level);
}

// The groups of one turn share a request.
void Proposer::request_timestamp(Group& group) {
  if (request_of_turn_ == 0) {
    request_of_turn_ = ++requests_;
    hooks_.request_timestamp(request_of_turn_, /*after_election=*/true);
    groups_.schedule();
  }
  group.timestamp_request = request_of_turn_;
}

bool Proposer::has_timestamp(Group& group) {
  if (group.has_timestamp || MUTANT(new_leader_asks_for_no_timestamp)) return true;
  if (level_of(group) <= kFirstSemanticLevel) return true;  // versions are stamps
  if (group.id != kMetaPartition || MUTANT(meta_asks_itself)) {
    if (group.timestamp_request == 0) request_timestamp(group);
    return false;
  }
  // Meta's leader must write before it can issue a timestamp. Once it has applied the entries of earlier
  // terms, the recorded window bounds all issued timestamps.
  if (!group.replica.can_serve() || group.applied < group.replica.status().commit) return false;
  const auto window = group.state.get(kTimelineKey);
  if (!window) return false;  // the engine is failing
  if (*window)
    high_water_.version = std::max(high_water_.version, read_timestamp((*window)->value));
  group.has_timestamp = true;
  return true;
}

void Proposer::on_timestamp(uint64_t request, Timestamp timestamp) {
  // The reply may come in the turn of its request. A later request of that turn needs a new timestamp.
  if (request == request_of_turn_) request_of_turn_ = 0;
  high_water_.version = std::max(high_water_.version, timestamp);
  if (request == versions_request_) return on_new_versions();
  if (request == certify_request_) return certify(timestamp);
  for (auto& group : groups_) {
    if (group->has_timestamp || group->timestamp_request == 0 || group->timestamp_request > request)
      continue;
    if (group->replica.role() != raft::Role::kLeader) continue;
    group->has_timestamp = true;
    propose_held(*group);
    if (groups_.stopped()) return;
  }
}

void Proposer::propose_held(Group& group) {
  if (group.held.empty()) return;
  SOMETIMES(writes_wait_for_a_timestamp);
  for (const Held& each : take_held(group.held)) {
    auto accepted = propose_versioned(group, each.command, each.token);
    // Requests wait for that entry, and nothing would propose it again.
    if (!accepted && each.command.kind == partition::kEphemeralBegin)
      ephemeral_.close(group, accepted.error());
    if (!accepted) hooks_.on_write(each.token, fail(std::move(accepted.error())));
  }
}

Result<> Proposer::hold(std::vector<Held>& queue, const partition::Command& command, Token token) {
  const size_t bytes = bytes_of(command);
  if (held_bytes_ + bytes > kHeldBytesMax)
    return fail(ErrorCode::kOverloaded,
                "too many writes wait for a timestamp from the leader of the meta partition");
  held_bytes_ += bytes;
  queue.push_back({command, token});
  return {};
}

std::vector<Held> Proposer::take_held(std::vector<Held>& queue) {
  for (const Held& each : queue) held_bytes_ -= bytes_of(each.command);
  return std::exchange(queue, {});
}

void Proposer::fail_held(Group& group) {
  for (std::vector<Held>* queue : {&group.held, &group.barred, &group.unversioned})
    for (const Held& each : take_held(*queue))
      hooks_.on_write(each.token, fail(ErrorCode::kNotLeader,
                                       "leadership was lost before the write was proposed"));
}

// The planted bug condition_at_propose: checks the conditions before the entry is applied.
Result<> Proposer::check_conditions_early(Group& group, partition::Command command, Token token) {
  const partition::Conditions c = std::exchange(command.conditions, {});
  if (group.replica.role() != raft::Role::kLeader) return propose(group.id, command, token);
  auto record = group.state.get(command.key);
  const bool exists = record && record->has_value();
  if ((!c.if_exists || exists) && (!c.if_absent || !exists) &&
      (!c.if_value || (exists ? (*record)->value : std::string()) == *c.if_value) &&
      (!c.if_revision || !exists || (*record)->revision == *c.if_revision))
    return propose(group.id, command, token);
  const partition::Reply reply{.outcome = partition::Outcome::kNotSet,
                               .revision = exists ? (*record)->revision : Revision()};
  host_.scheduler->post(groups_.guard([this, token, reply] { hooks_.on_write(token, reply); }));
  return {};
}

}  // namespace kahuna::node
