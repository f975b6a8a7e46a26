#include "kahuna/node/replica/ephemeral_stores.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/memory/fair_shares.h"
#include "kahuna/node/memory/script_turn.h"
#include "kahuna/node/replica/leader_transfer.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/node/replica/split_merge.h"
#include "kahuna/partition/kinds.h"
#include "kahuna/partition/reshape.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

using partition::EphemeralBegin;

constexpr size_t kPartBytes = size_t{128} << 10;
constexpr size_t kWaitingMax = 10'000;
constexpr Duration kLimitInterval = Duration::millis(100),
                   kIdleLimitInterval = Duration::seconds(2);

}  // namespace

void EphemeralStores::serve(ReadRequest request, Callback<void(Result<ReadAnswer>)> done) {
  Group* group = groups_.find(request.partition);
  if (!group || group->replica.role() != raft::Role::kLeader)
    return done(fail(ErrorCode::kNotLeader, "this node does not lead the partition"));
  if (options_.ephemeral_shares && host_.clock->now() >= limit_expires_) {
    update_limit();
    limit_alarm_.within(kLimitInterval);
  }
  const bool begins = group->begins_ephemeral.has_value();
  if (group->state.is_frozen()) return done(fail(being_merged()));
  const bool pauses = group->ephemeral_transfer ||
                      (group->split_or_merge &&
                       group->split_or_merge->phase == Group::SplitOrMerge::Phase::kProposing);
  const bool is_open = group->ephemeral && !pauses && !begins;
  if (is_open)
    if (auto answer = execute(*group, request)) return done(*std::move(answer));
  // A store that began now would be lost with the leadership.
  if (!group->ephemeral && group->replica.transferring())
    return done(fail(ErrorCode::kUnavailable, "leadership of this partition is being handed over"));
  // A transaction's read is not confirmed, so it can arrive before the logged store is applied.
  if (!group->ephemeral && group->state.applied().term != group->replica.term() &&
      !MUTANT(ephemeral_store_begins_too_early))
    return done(fail(ErrorCode::kUnavailable, "the partition's new leader is applying its log"));
  if (group->ephemeral_requests.size() >= kWaitingMax)
    return done(fail(ErrorCode::kOverloaded, "too many requests wait for the partition's leader"));
  group->ephemeral_requests.push_back({std::move(request), std::move(done)});
  if (is_open) return;
  // A command that waited for a timestamp may have been refused afterwards.
  const Time now = host_.clock->now();
  if (pauses || (begins && now - *group->begins_ephemeral < options_.raft.election_timeout_max))
    return;
  if (group->ephemeral) return begin(*group, EphemeralBegin::kGoesOn);
  begin(*group,
        group->state.has_whole_ephemeral() ? EphemeralBegin::kTakesOver : EphemeralBegin::kAnew);
}

void EphemeralStores::serve_waiting(Group& group) {
  for (auto& [request, done] : std::exchange(group.ephemeral_requests, {}))
    serve(std::move(request), std::move(done));
}

std::optional<Result<ReadAnswer>> EphemeralStores::execute(Group& group,
                                                           const ReadRequest& request) {
  Ephemeral& store = *group.ephemeral;
  if (proposer_.level_of(group) < txn::kSpacingLevel) return store.serve(request);
  store.set_level(proposer_.level_of(group));
  ShownVersions& shown = group.ephemeral_shown;
  const auto mark = [&](const auto& keys) {
    for (const auto& key : keys) shown.mark(key, store.last_version());
  };
  const auto of_plan = request.command ? keys_shown(*request.command) : std::vector<std::string>();
  mark(of_plan);
  const bool script_writes = request.script && request.script->program->may_write_ephemeral;
  if (request.command ? shown.needs_new_version(*request.command, store.last_version())
                      : script_writes && shown.has_marks(store.last_version())) {
    const std::optional<Timestamp> next = proposer_.version_after(group, store.last_version());
    if (!next) return std::nullopt;
    store.observe(*next);
  }
  Result<ReadAnswer> answer = store.serve(request);
  mark(of_plan);
  if (answer) mark(keys_shown(request, *answer, store.last_version()));
  return answer;
}

// A loop that has more than its even share evicts keys when other loops need the memory.
void EphemeralStores::update_limit() {
  FairShares& shares = *options_.ephemeral_shares;
  const size_t loop = host_.loops->self();
  ephemeral_memory_.set_limit(shares.limit(loop));
  if (bytes() > options_.ephemeral_bytes) {
    SOMETIMES(ephemeral_memory_borrowed);
    ephemeral_memory_.make_room();
  }
  shares.report(loop, bytes());
  limit_expires_ = host_.clock->now() + kLimitInterval;
  if (bytes() > 0)
    limit_alarm_.within(bytes() > options_.ephemeral_bytes ? kLimitInterval : kIdleLimitInterval);
}

// The first entry of a term records whether the previous leader's store is lost.
void EphemeralStores::begin(Group& group, EphemeralBegin how) {
  group.begins_ephemeral = host_.clock->now();
  const partition::Command begin{.kind = partition::kEphemeralBegin,
                                 .body = partition::ephemeral_begin(how)};
  if (auto proposed = proposer_.propose(group.id, begin, groups_.next_own_token()); !proposed)
    close(group, proposed.error());
}

void EphemeralStores::on_applied(Group& group, Index applied) {
  if (group.ephemeral_transfer) return write_next_part(group);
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
        proposer_.level_of(group), losses, parts,
        [this, &group] { return proposer_.log_time(group); },
        [this](const std::string& lock) { hooks_.publish(LockExpired{lock, /*ephemeral=*/true}); });
    group.ephemeral->observe(proposer_.heard());  // SV4
  }
  auto requests = std::exchange(group.ephemeral_requests, {});
  for (auto& [request, done] : requests) {
    if (auto answer = execute(group, request))
      done(*std::move(answer));
    else
      group.ephemeral_requests.emplace_back(std::move(request), std::move(done));
  }
}

void EphemeralStores::close(Group& group, const Error& error) {
  if (group.ephemeral) SOMETIMES(ephemeral_half_ends);
  // The log of a deposed leader may be cut, and the term distinguishes its begin entries.
  if (group.replica.role() != raft::Role::kLeader)
    group.begins_outdated = {};
  else if (group.ephemeral)
    group.begins_outdated = group.replica.status().last.index;
  if (!MUTANT(ephemeral_half_outlives_its_term)) group.ephemeral.reset();
  group.begins_ephemeral.reset();
  if (auto leaving = std::exchange(group.ephemeral_transfer, {}); leaving && leaving->then)
    leaving->then();
  auto requests = std::exchange(group.ephemeral_requests, {});
  for (auto& [request, done] : requests) done(fail(error));
}

void EphemeralStores::write_to_log(Group& group, Callback<void()> then) {
  if (group.ephemeral_transfer && group.ephemeral_transfer->then) {
    // Another move is under way: both continue when the store is in the log.
    group.ephemeral_transfer->then = [first = std::move(group.ephemeral_transfer->then),
                                      second = std::move(then)]() mutable {
      first();
      second();
    };
    return;
  }
  if (!group.ephemeral || group.ephemeral_transfer || group.replica.role() != raft::Role::kLeader)
    return then();
  group.begins_outdated = group.replica.status().last.index;
  group.ephemeral_transfer.emplace(Group::EphemeralTransfer{
      .parts = group.ephemeral->hand_over(std::min(kPartBytes, options_.value_bytes_max),
                                          proposer_.level_of(group)),
      .then = std::move(then)});
  write_next_part(group);
}

bool EphemeralStores::write_to_log_at_once(Group& group) {
  // An empty part tests the log, since hand_over() is costly and may evict keys.
  if (!propose_part(group, 0, /*is_last=*/false, "")) return false;
  SOMETIMES(ephemeral_store_leaves_a_slow_disk);
  group.begins_outdated = group.replica.status().last.index;
  group.ephemeral_transfer.emplace(Group::EphemeralTransfer{.given = true});
  const std::vector<std::string> parts = group.ephemeral->hand_over(
      std::min(kPartBytes, options_.value_bytes_max), proposer_.level_of(group));
  for (size_t i = 0; i < parts.size(); ++i)
    if (!propose_part(group, i, i + 1 == parts.size(), parts[i])) break;
  return true;
}

bool EphemeralStores::propose_part(Group& group, size_t number, bool is_last,
                                   std::string_view bytes) {
  const partition::Command part{.kind = partition::kEphemeralPart,
                                .body = partition::ephemeral_part(number, is_last, bytes)};
  return proposer_.propose(group.id, part, groups_.next_own_token()).has_value();
}

void EphemeralStores::write_next_part(Group& group) {
  Group::EphemeralTransfer& leaving = *group.ephemeral_transfer;
  if (!leaving.then || (leaving.proposed > 0 && group.state.ephemeral_parts() != leaving.proposed))
    return;
  if (leaving.proposed < leaving.parts.size()) {
    const size_t number = leaving.proposed++;
    if (propose_part(group, number, leaving.proposed == leaving.parts.size(),
                     leaving.parts[number]))
      return;
    SOMETIMES(ephemeral_half_not_left);
  }
  // In a turn of its own, for an entry may be in the middle of being applied.
  host_.scheduler->post(groups_.guard([&group, then = std::exchange(leaving.then, {})]() mutable {
    then();
    if (group.ephemeral_transfer) group.ephemeral_transfer->given = true;
  }));
}

void EphemeralStores::resume_if_still_leader(Group& group) {
  if (!group.ephemeral_transfer || !group.ephemeral_transfer->given || group.split_or_merge ||
      group.replica.transferring() || group.replica.role() != raft::Role::kLeader ||
      transfers_.is_stopping())
    return;
  SOMETIMES(ephemeral_half_stays);
  group.ephemeral_transfer.reset();
  begin(group, EphemeralBegin::kGoesOn);
}

// Only the present replicas hold the logged store, so the leader loads it before the members change.
void EphemeralStores::take_over_if_logged(Group& group) {
  if (group.state.has_whole_ephemeral() && !group.ephemeral && !group.begins_ephemeral &&
      !group.split_or_merge && group.replica.can_serve() && !group.replica.transferring())
    begin(group, EphemeralBegin::kTakesOver);
}

}  // namespace kahuna::node
