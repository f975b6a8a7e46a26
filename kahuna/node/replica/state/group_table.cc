#include "kahuna/node/replica/state/group_table.h"

#include <algorithm>

#include "kahuna/partition/state/command.h"
#include "runtime/probe.h"

namespace kahuna::node {

namespace {

// The newest unapplied command has the greatest log time (L1 of log_time.h).
LogTime last_log_time(const Group& group) {
  const raft::Replica& replica = group.replica;
  for (Index i = replica.status().last.index; i > group.applied(); i = i.prev()) {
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

}  // namespace

void GroupTable::wake(Group& group) {
  if (!group.replica.quiet()) return;
  SOMETIMES(quiet_group_is_wanted);
  group.replica.wake(clock_.now());
  touch(group);
}

void GroupTable::begin_term(Group& group) {
  const raft::Replica& replica = group.replica;
  CHECK(replica.role() == raft::Role::kLeader);
  CHECK(!group.leadership);
  const Time now = clock_.now();
  LogTime last = last_log_time(group);
  partition::LogClock clock;
  clock.start(replica.term(), last, now);
  SemanticLevel level;
  for (Index i = replica.status().last.index; i > group.applied(); i = i.prev())
    if (const raft::Entry* entry = replica.entry(i)) level = std::max(level, entry->level);
  group.leadership.own_ = std::make_unique<Leadership>(Leadership{replica.term(), clock, level});
}

// G4: no request ends with the term unanswered.
void GroupTable::end_term(Group& group) {
  const Leadership& ended = *group.leadership;
  CHECK(ended.proposals->writes.empty());
  CHECK(ended.proposals->held.empty());
  CHECK(ended.proposals->unversioned.empty());
  CHECK(ended.ephemeral->requests.empty());
  CHECK(!ended.ephemeral->transfer);
  CHECK(!ended.split_or_merge);
  group.leadership.own_.reset();
}

Error GroupTable::refuse(Group& group) {
  if (stopped_) return {ErrorCode::kUnavailable, "this node is stopping"};
  wake(group);
  return {ErrorCode::kNotLeader, "this node does not lead the partition"};
}

LogTime GroupTable::log_time(const Group& group) const {
  return group.leadership ? group.leadership->clock.at(clock_.now()) : group.state.log_time();
}

void GroupTable::proposed(Group& group, Index at, Time received) {
  Stages& stages = group.leadership->stages.own_;
  stages.proposed(at, clock_.now());
  stages.received(received, counters_.stages);
}

void GroupTable::set_level(SemanticLevel level) {
  if (level <= level_) return;
  level_ = level;
  for (auto& group : groups_)
    if (group->replica.role() == raft::Role::kLeader) touch(*group);
}

}  // namespace kahuna::node
