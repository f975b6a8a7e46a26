// The leader's part in ordering read-only transactions with plain writes: certain_versions.h and read_barriers.h.
#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/timeline_record.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/partition/kinds.h"
#include "kahuna/partition/transactions.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

bool Proposer::is_uncertain(PartitionId id, const partition::Answer& answer, Timestamp at) {
  Group& group = *groups_.find(id);
  if (level_of(group) < partition::kConfirmLevel || MUTANT(all_versions_are_certain) ||
      group.certain.is_certain(std::max(answer.version, answer.page.drawn), at))
    return false;
  SOMETIMES(read_is_uncertain);
  certify_soon(group);
  return true;
}

void Proposer::note_versions(Group& group, bool has_new_range) {
  // Absorbed rows were written in another partition, so their versions are uncertain.
  if (has_new_range) group.certain = {};
  const auto& changed = group.state.changed();
  const Timestamp last = group.state.last_version();
  if (std::ranges::find(changed, last, &partition::StateMachine::Changed::version) != changed.end())
    group.certain.applied(last);
  if (has_new_range || !changed.empty()) certify_soon(group);
}

void Proposer::certify_soon(Group& group) {
  if (group.is_uncertified || group.id == kMetaPartition ||
      level_of(group) < partition::kConfirmLevel)
    return;
  group.is_uncertified = true;
  uncertified_.push_back(&group);
  if (uncertified_.size() == 1 && certifying_.empty()) request_certification();
}

// One request serves all partitions of the loop. It is never shared with an earlier one of the same turn, because the
// timestamp must be issued after the versions were applied.
void Proposer::request_certification() {
  host_.clock->call_at(host_.clock->now() + kTimestampFreshness, groups_.guard([this] {
    if (groups_.stopped()) return;
    certifying_ = std::exchange(uncertified_, {});
    for (Group* group : certifying_) {
      group->is_uncertified = false;
      if (group->replica.role() == raft::Role::kLeader && !group->install)
        group->certain.requested(group->state.last_version());
    }
    hooks_.request_timestamp(certify_request_ = ++requests_, /*after_election=*/false);
  }));
}

void Proposer::certify(Timestamp issued) {
  for (Group* group : std::exchange(certifying_, {})) group->certain.issued(issued);
  if (!uncertified_.empty()) request_certification();
}

Result<> Proposer::serve_barrier(Group& group, const partition::Query& query) {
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
  host_.clock->call_at(until, groups_.guard([this, &group] {
    group.barriers.expire(host_.clock->now());
    if (!groups_.stopped()) propose_again(group, group.barred);
  }));
  if (stands) return {};
  SOMETIMES(read_barrier_is_lost);
  return fail(ErrorCode::kWrongPartition, "a write has passed the barrier");
}

bool Proposer::waits_at_barrier(Group& group, const partition::Command& command, Token token) {
  if (group.barriers.covers(command)) {
    if (hold(group.barred, command, token)) {
      SOMETIMES(write_waits_for_a_reader);
      group.barriers.delay(host_.clock->now());
      return true;
    }
    group.barriers = {};  // too many wait, and none may be refused
  }
  // Earlier writes of the same key go first.
  if (group.barriers.empty()) propose_again(group, group.barred);
  return false;
}

void Proposer::propose_again(Group& group, std::vector<Held>& queue) {
  for (const Held& each : take_held(queue))
    if (auto accepted = propose(group.id, each.command, each.token); !accepted)
      hooks_.on_write(each.token, fail(std::move(accepted.error())));
}

}  // namespace kahuna::node
