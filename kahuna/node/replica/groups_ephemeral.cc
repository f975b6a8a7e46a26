// The ephemeral halves of the partitions that are led here (ephemeral.h).
#include <utility>

#include "kahuna/node/replica/groups_group.h"
#include "kahuna/partition/kinds.h"
#include "kahuna/partition/reshape.h"
#include "runtime/probe.h"

namespace kahuna::node {

using partition::EphemeralBegin;

constexpr size_t kPartBytes = size_t{128} << 10;
constexpr size_t kWaitingMax = 10'000;

void Groups::serve_ephemeral(ReadRequest request, Callback<void(Result<ReadAnswer>)> done) {
  Group* group = find(request.partition);
  if (!group || group->replica.role() != raft::Role::kLeader)
    return done(fail(ErrorCode::kNotLeader, "this node does not lead the partition"));
  const bool begins = group->begins_ephemeral.has_value();
  if (group->state.is_frozen()) return done(fail(being_merged()));
  const bool pauses = group->leaving || (group->reshaping && !group->reshaping->saves);
  if (group->ephemeral && !pauses && !begins) return done(group->ephemeral->serve(request));
  // A half that began now would be lost with the leadership.
  if (!group->ephemeral && group->replica.transferring())
    return done(fail(ErrorCode::kUnavailable, "leadership of this partition is being handed over"));
  if (group->ephemeral_requests.size() >= kWaitingMax)
    return done(fail(ErrorCode::kOverloaded, "too many requests wait for the partition's leader"));
  group->ephemeral_requests.push_back({std::move(request), std::move(done)});
  // A command that waited for a timestamp may have been refused afterwards.
  const Time now = host_.clock->now();
  if (pauses || (begins && now - *group->begins_ephemeral < options_.raft.election_timeout_max))
    return;
  if (group->ephemeral) return begin_ephemeral(*group, EphemeralBegin::kGoesOn);
  begin_ephemeral(*group, group->state.has_whole_ephemeral() ? EphemeralBegin::kTakesOver
                                                             : EphemeralBegin::kAnew);
}

// The first of a term says in the log whether the former one is lost.
void Groups::begin_ephemeral(Group& group, EphemeralBegin how) {
  group.begins_ephemeral = host_.clock->now();
  const partition::Command begin{.kind = partition::kEphemeralBegin,
                                 .body = partition::ephemeral_begin(how)};
  if (auto proposed = propose(group.id, begin, next_own_token_--); !proposed)
    fail_ephemeral(group, proposed.error());
}

// After an entry was applied.
void Groups::open_ephemeral(Group& group, Index applied) {
  if (group.leaving) return leave_next_part(group);
  if (group.state.ephemeral_begin() != raft::LogPosition{applied, group.replica.term()}) return;
  if (applied <= group.begins_outdated) return;
  group.begins_ephemeral.reset();
  const std::vector<std::string> parts = group.state.take_ephemeral();
  if (!group.ephemeral) {
    SOMETIMES(ephemeral_half_begins);
    const uint64_t losses =
        MUTANT(ephemeral_losses_not_counted) ? 0 : group.state.ephemeral_losses();
    group.ephemeral = std::make_unique<Ephemeral>(
        host_, ephemeral_memory_, partition::whole_spaces(group.state.descriptor()),
        level_of(group), losses, parts, [this, &group] { return log_time(group); },
        [this](const std::string& lock) { hooks_.on_ended(kEphemeralMark + lock); });
  }
  auto requests = std::exchange(group.ephemeral_requests, {});
  for (auto& [request, done] : requests) done(group.ephemeral->serve(request));
}

void Groups::fail_ephemeral(Group& group, const Error& error) {
  if (group.ephemeral) SOMETIMES(ephemeral_half_ends);
  // The log of a deposed leader may be cut, and the term tells its begins apart.
  if (group.replica.role() != raft::Role::kLeader)
    group.begins_outdated = {};
  else if (group.ephemeral)
    group.begins_outdated = group.replica.status().last.index;
  if (!MUTANT(ephemeral_half_outlives_its_term)) group.ephemeral.reset();
  group.begins_ephemeral.reset();
  if (auto leaving = std::exchange(group.leaving, {}); leaving && leaving->then) leaving->then();
  auto requests = std::exchange(group.ephemeral_requests, {});
  for (auto& [request, done] : requests) done(fail(error));
}

// --- leadership is given away ---

void Groups::leave_ephemeral(Group& group, Callback<void()> then) {
  if (group.leaving && group.leaving->then) {
    // Another move is under way: both go on when the half is left.
    group.leaving->then = [first = std::move(group.leaving->then),
                           second = std::move(then)]() mutable {
      first();
      second();
    };
    return;
  }
  if (!group.ephemeral || group.leaving || group.replica.role() != raft::Role::kLeader)
    return then();
  group.begins_outdated = group.replica.status().last.index;
  group.leaving.emplace(Group::Leaving{
      .parts =
          group.ephemeral->leave(std::min(kPartBytes, options_.value_bytes_max), level_of(group)),
      .then = std::move(then)});
  leave_next_part(group);
}

void Groups::leave_next_part(Group& group) {
  Group::Leaving& leaving = *group.leaving;
  if (!leaving.then || (leaving.proposed > 0 && group.state.ephemeral_parts() != leaving.proposed))
    return;
  if (leaving.proposed < leaving.parts.size()) {
    const size_t number = leaving.proposed++;
    const partition::Command part{
        .kind = partition::kEphemeralPart,
        .body = partition::ephemeral_part(number, leaving.proposed == leaving.parts.size(),
                                          leaving.parts[number])};
    if (propose(group.id, part, next_own_token_--)) return;
    SOMETIMES(ephemeral_half_not_left);
  }
  // In a turn of its own, for an entry may be in the middle of being applied.
  host_.scheduler->post(guarded([&group, then = std::exchange(leaving.then, {})]() mutable {
    then();
    if (group.leaving) group.leaving->given = true;
  }));
}

// Leadership was not taken: the half that was left is not to be taken any more.
void Groups::consider_staying(Group& group) {
  if (!group.leaving || !group.leaving->given || group.reshaping || group.replica.transferring() ||
      group.replica.role() != raft::Role::kLeader || handed_over_)
    return;
  SOMETIMES(ephemeral_half_stays);
  group.leaving.reset();
  begin_ephemeral(group, EphemeralBegin::kGoesOn);
}

}  // namespace kahuna::node
