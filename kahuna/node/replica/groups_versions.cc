// Which versions the commands of a leader get, and when a snapshot may be read (G7, G8).
#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/clock/oracle.h"
#include "kahuna/node/replica/groups_group.h"
#include "kahuna/partition/kinds.h"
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

}  // namespace

// A group may have heard of the cluster's level before this node's replica of meta has.
SemanticLevel Groups::level_of(const Group& group) const {
  return std::max({level_, group.state.level(), group.log_level});
}

void Groups::set_level(SemanticLevel level) {
  if (level <= level_) return;
  level_ = level;
  for (auto& group : groups_)
    if (group->replica.role() == raft::Role::kLeader) touch(*group);
}

// In the turn of the election, before anything is proposed.
void Groups::begin_to_lead(Group& group) {
  group.question = 0;
  group.timely = false;
  group.log_level = {};
  group.certain = {};
  group.barriers = {};
  mark_soon(group);
  group.expiry.begin();
  tend_soon();
  const raft::Replica& replica = group.replica;
  for (Index i = replica.status().last.index; i > group.applied; i = i.prev())
    if (const raft::Entry* entry = replica.entry(i))
      group.log_level = std::max(group.log_level, entry->level);
}

// Those who ask in one turn share a question.
void Groups::ask_timestamp(Group& group) {
  if (question_of_turn_ == 0) {
    question_of_turn_ = ++questions_;
    hooks_.ask_timestamp(question_of_turn_);
    schedule();
  }
  group.question = question_of_turn_;
}

bool Groups::is_timely(Group& group) {
  if (group.timely || MUTANT(new_leader_asks_for_no_timestamp)) return true;
  if (level_of(group) <= kFirstSemanticLevel) return true;  // versions are stamps
  const bool asks = group.id != kMetaPartition || MUTANT(meta_asks_itself);
  if (asks) {
    if (group.question == 0) ask_timestamp(group);
    return false;
  }
  // The leader of meta must write before there is a timestamp. All that were issued are below the end
  // that is on record, once all that it has inherited is applied.
  if (!group.replica.can_serve() || group.applied < group.replica.status().commit) return false;
  const auto window = group.state.get(kTimelineKey);
  if (!window) return false;  // the engine is failing
  if (*window) heard_.version = std::max(heard_.version, read_timestamp((*window)->value));
  group.timely = true;
  return true;
}

void Groups::on_timestamp(uint64_t question, Timestamp timestamp) {
  // The answer may come in the turn of the question, and whoever asks later in it needs another one.
  if (question == question_of_turn_) question_of_turn_ = 0;
  heard_.version = std::max(heard_.version, timestamp);
  if (question == mark_question_) mark_versions(timestamp);
  for (auto& group : groups_) {
    if (group->timely || group->question == 0 || group->question > question) continue;
    if (group->replica.role() != raft::Role::kLeader) continue;
    group->timely = true;
    become_timely(*group);
    if (stopped_) return;
  }
}

void Groups::become_timely(Group& group) {
  if (!group.held.empty()) SOMETIMES(writes_wait_for_a_timestamp);
  for (const Held& each : take_held(group.held)) {
    auto accepted = propose_now(group, each.command, each.token);
    if (!accepted) hooks_.on_write(each.token, fail(std::move(accepted.error())));
  }
}

Result<> Groups::hold(std::vector<Held>& queue, const partition::Command& command, Token token) {
  const size_t bytes = bytes_of(command);
  if (held_bytes_ + bytes > kHeldBytesMax)
    return fail(
        ErrorCode::kOverloaded,
        "too many writes wait for the partition's new leader to hear from the leader of the "
        "meta partition");
  held_bytes_ += bytes;
  queue.push_back({command, token});
  return {};
}

std::vector<Groups::Held> Groups::take_held(std::vector<Held>& queue) {
  for (const Held& each : queue) held_bytes_ -= bytes_of(each.command);
  return std::exchange(queue, {});
}

void Groups::fail_held(Group& group) {
  for (std::vector<Held>* queue : {&group.held, &group.barred})
    for (const Held& each : take_held(*queue))
      hooks_.on_write(each.token, fail(ErrorCode::kNotLeader,
                                       "leadership was lost before the write was proposed"));
}

// --- snapshots ---

Result<> Groups::begin_snapshot(Group& group, Token token, Timestamp at,
                                const partition::Query* query) {
  if (level_of(group) <= kFirstSemanticLevel)
    return fail(ErrorCode::kVersion,
                "this cluster keeps no earlier versions yet: it will once all of its members run a "
                "version that does");
  if (!horizon_)
    return fail(
        ErrorCode::kUnavailable,
        "this node does not know yet how far back versions are kept; try again in a moment");
  RETURN_IF_ERROR(has_versions(group.id, at));
  if (group.state.level() <= kFirstSemanticLevel) {
    // A later leader that has not heard of the level must find it in the log: else it would write below
    // this snapshot.
    SOMETIMES(snapshot_brings_the_level);
    partition::Command nothing{.kind = partition::kExpire, .body = partition::expiry_of({})};
    (void)propose(group.id, nothing, next_own_token_--);
    return fail(ErrorCode::kUnavailable,
                "the partition has not written anything since the upgrade; try again in a moment");
  }
  if (!MUTANT(snapshot_not_heard)) heard_.version = std::max(heard_.version, at);
  if (query && query->kind == partition::kTxnBarrier) RETURN_IF_ERROR(serve_barrier(group, *query));
  const Index last = group.replica.status().last.index;
  group.snapshots[token] = MUTANT(snapshot_waits_for_commits_only) ? Index()
                           : query ? group.last_writes.before(*query, last)
                                   : last;
  if (group.snapshots[token] > group.applied) SOMETIMES(snapshot_waits_for_a_write);
  return {};
}

Index Groups::needed_by(const Group& group, Token token, Index index) {
  const auto snapshot = group.snapshots.find(token);
  return snapshot == group.snapshots.end() ? index : std::max(index, snapshot->second);
}

void Groups::end_read(Group& group, Token token, Result<> granted) {
  if (!group.snapshots.empty()) group.snapshots.erase(token);
  on_read(token, std::move(granted));
}

Result<> Groups::has_versions(PartitionId id, Timestamp at) const {
  if (at == kLatest) return {};
  const Timestamp known = std::max(engine_.kept().horizon, find(id)->state.horizon());
  if (at >= std::max(horizon_, known) || MUTANT(snapshots_below_the_horizon)) return {};
  SOMETIMES(snapshot_below_the_horizon);
  return fail(
      ErrorCode::kInvalid,
      "versions of that time are not kept any more: read at a later time, or hold a snapshot "
      "while you need it ('kahuna hold')");
}

// Leadership was lost: what they wait for may never be in the log.
void Groups::fail_snapshots(Group& group) {
  std::vector<Group::WaitingRead> waiting;
  waiting.swap(group.reads);
  for (const auto& read : waiting) {
    if (!group.snapshots.contains(read.token))
      group.reads.push_back(read);
    else
      end_read(group, read.token,
               fail(ErrorCode::kNotLeader, "leadership was lost before all was applied"));
  }
}

}  // namespace kahuna::node
