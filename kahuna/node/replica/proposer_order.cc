// The leader's part in ordering read-only transactions with plain writes: certain_versions.h and read_barriers.h.
#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/timeline_record.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

bool Proposer::is_uncertain(PartitionId id, const partition::Answer& answer, Timestamp at) {
  Group& group = *groups_.find(id);
  if (!group.leadership) return true;
  if (own(group).certain.is_certain(std::max(answer.version, answer.page.drawn), at)) return false;
  SOMETIMES(read_is_uncertain);
  certify_soon(group);
  return true;
}

void Proposer::note_versions(Group& group, bool has_new_range) {
  // Absorbed rows were written in another partition, so their versions are uncertain.
  if (has_new_range) own(group).certain = {};
  const auto& changed = group.state.changed();
  const Timestamp last = group.state.last_version();
  if (std::ranges::find(changed, last, &partition::StateMachine::Changed::version) != changed.end())
    own(group).certain.applied(last);
  if (has_new_range || !changed.empty()) certify_soon(group);
}

void Proposer::certify_soon(Group& group) {
  if (own(group).is_uncertified || group.id == kMetaPartition) return;
  own(group).is_uncertified = true;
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
      if (group->leadership) own(*group).is_uncertified = false;
      if (group->leads()) own(*group).certain.requested(group->state.last_version());
    }
    hooks_.request_timestamp(certify_request_ = ++requests_, /*after_election=*/false);
  }));
}

void Proposer::certify(Timestamp issued) {
  for (Group* group : std::exchange(certifying_, {}))
    if (group->leadership) own(*group).certain.issued(issued);
  if (!uncertified_.empty()) request_certification();
}

Result<> Proposer::prepare_snapshot(Group& group, Timestamp at, const partition::Query* query) {
  observe({.version = at});
  // With a limit, the request is about the barrier of a strict snapshot.
  if (!query || query->kind != partition::kTxnBarrier || query->limit != 0) return {};
  return serve_barrier(group, *query);
}

bool Proposer::waits_for_readers(Group& group) {
  if (own(group).barriers.empty()) return false;
  own(group).barriers.delay(host_.clock->now());
  return true;
}

Result<> Proposer::serve_barrier(Group& group, const partition::Query& query) {
  const auto body = Body<txn::Barrier>::read(query.body);
  if (!body || !(*body)->id()) return fail(ErrorCode::kInvalid, "the barrier is malformed");
  const ReadBarriers::Name name = partition::name_of(
      {.client = (*body)->id()->client(), .sequence = (*body)->id()->sequence()});
  const Time now = host_.clock->now();
  Time until = now + Duration::millis((*body)->linger_ms());
  bool stands = true;
  if ((*body)->lowers()) {
    stands = own(group).barriers.lower(name, Index((*body)->applied()), until);
  } else {
    std::vector<partition::PositionRange> reads;
    for (const txn::Read* read : all((*body)->reads()))
      reads.push_back({text_of(read->from()), text_of(read->to())});
    ASSIGN_OR_RETURN(
        until, own(group).barriers.raise(name, reads, group.replica.status().last.index, now));
  }
  host_.clock->call_at(until, groups_.guard([this, &group] {
    if (group.leadership) own(group).barriers.expire(host_.clock->now());
  }));
  if (stands) return {};
  SOMETIMES(read_barrier_is_lost);
  return fail(ErrorCode::kWrongPartition, "a write has passed the barrier");
}

void Proposer::propose_again(Group& group, std::vector<Held>& queue) {
  for (Held& each : take_held(queue))
    if (auto accepted = propose(group, std::move(each.command), each.token); !accepted)
      hooks_.on_write(each.token, fail(std::move(accepted.error())));
}

}  // namespace kahuna::node
