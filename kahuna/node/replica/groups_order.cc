// A leader's part in ordering read-only transactions with plain writes: certain_versions.h and read_barriers.h.
#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/clock/timestamps.h"
#include "kahuna/node/replica/groups_group.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

// --- certain versions ---

bool Groups::is_uncertain(PartitionId id, const partition::Answer& answer, Timestamp at) {
  Group& group = *find(id);
  if (level_of(group) < partition::kConfirmLevel || MUTANT(all_versions_are_certain) ||
      group.certain.is_certain(std::max(answer.version, answer.page.drawn), at))
    return false;
  SOMETIMES(read_is_uncertain);
  mark_soon(group);
  return true;
}

void Groups::note_versions(Group& group, bool was_reshaped) {
  // Absorbed rows were written in another partition, of which the marks say nothing.
  if (was_reshaped) group.certain = {};
  const auto& changed = group.state.changed();
  const Timestamp last = group.state.last_version();
  if (std::ranges::find(changed, last, &partition::StateMachine::Changed::version) != changed.end())
    group.certain.applied(last);
  if (was_reshaped || !changed.empty()) mark_soon(group);
}

void Groups::mark_soon(Group& group) {
  if (group.unmarked || group.id == kMetaPartition || level_of(group) < partition::kConfirmLevel)
    return;
  group.unmarked = true;
  unmarked_.push_back(&group);
  if (unmarked_.size() == 1 && marking_.empty()) request_mark_soon();
}

// One request serves all partitions of the loop. It is never shared with an earlier one of the same turn, because the
// timestamp must be issued after the versions were applied.
void Groups::request_mark_soon() {
  host_.clock->call_at(host_.clock->now() + Timestamps::kFreshness, guarded([this] {
                         if (stopped_) return;
                         marking_ = std::exchange(unmarked_, {});
                         for (Group* group : marking_) {
                           group->unmarked = false;
                           if (group->replica.role() == raft::Role::kLeader && !group->install)
                             group->certain.requested(group->state.last_version());
                         }
                         hooks_.ask_timestamp(mark_question_ = ++questions_);
                       }));
}

void Groups::mark_versions(Timestamp issued) {
  for (Group* group : std::exchange(marking_, {})) group->certain.issued(issued);
  if (!unmarked_.empty()) request_mark_soon();
}

// --- barriers ---

Result<> Groups::serve_barrier(Group& group, const partition::Query& query) {
  const auto body = Body<txn::Barrier>::read(query.body);
  if (!body || !(*body)->id()) return fail(ErrorCode::kInvalid, "the barrier is not understood");
  const ReadBarriers::Name name = partition::name_of(
      {.client = (*body)->id()->client(), .sequence = (*body)->id()->sequence()});
  const Time now = host_.clock->now();
  Time until = now + Duration::millis((*body)->linger_ms());
  bool stands = true;
  if ((*body)->lowers()) {
    stands = group.barriers.lower(name, Index((*body)->applied()), until);
  } else {
    std::vector<partition::PositionRange> reads;
    for (const txn::Read* read : all((*body)->reads()))
      reads.push_back({text_of(read->from()), text_of(read->to())});
    ASSIGN_OR_RETURN(until,
                     group.barriers.raise(name, reads, group.replica.status().last.index, now));
  }
  host_.clock->call_at(until, guarded([this, &group] {
                         group.barriers.expire(host_.clock->now());
                         if (!stopped_) propose_barred(group);
                       }));
  if (stands) return {};
  SOMETIMES(read_barrier_is_lost);
  return fail(ErrorCode::kWrongPartition, "a write has passed the barrier");
}

bool Groups::waits_at_barrier(Group& group, const partition::Command& command, Token token) {
  if (group.barriers.covers(command)) {
    if (hold(group.barred, command, token)) {
      SOMETIMES(write_waits_for_a_reader);
      group.barriers.delay(host_.clock->now());
      return true;
    }
    group.barriers = {};  // too many wait, and none may be refused
  }
  // Earlier writes of the same key go first.
  if (group.barriers.empty()) propose_barred(group);
  return false;
}

void Groups::propose_barred(Group& group) {
  for (const Held& each : take_held(group.barred))
    if (auto accepted = propose(group.id, each.command, each.token); !accepted)
      hooks_.on_write(each.token, fail(std::move(accepted.error())));
}

}  // namespace kahuna::node
