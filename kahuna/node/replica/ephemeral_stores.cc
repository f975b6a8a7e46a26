#include "kahuna/node/replica/ephemeral_stores.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/ephemeral/fair_shares.h"
#include "kahuna/node/scripting/turn/script_turn.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

using partition::EphemeralBegin;

constexpr size_t kPartBytes = size_t{128} << 10;
constexpr size_t kWaitingMax = 10'000;
constexpr Duration kLimitInterval = Duration::millis(100),
                   kIdleLimitInterval = Duration::seconds(2);
constexpr Duration kIntentsInterval = Duration::seconds(1), kOldIntent = Duration::seconds(5);
constexpr size_t kOldIntentsMax = 64;

}  // namespace

void EphemeralStores::serve(ReadRequest request, Callback<void(Result<ReadAnswer>)> done) {
  Group* group = groups_.find(request.partition);
  if (!group || !group->leads())
    return done(fail(ErrorCode::kNotLeader, "this node does not lead the partition"));
  if (options_.ephemeral_shares && host_.clock->now() >= limit_expires_) {
    update_limit();
    limit_alarm_.within(kLimitInterval);
  }
  const bool begins = own(*group).begins.has_value();
  if (group->state.is_frozen()) return done(fail(being_merged()));
  const bool pauses = own(*group).transfer ||
                      (group->leadership->split_or_merge &&
                       group->leadership->split_or_merge->phase == SplitOrMerge::Phase::kProposing);
  const bool is_open = own(*group).store && !pauses && !begins;
  if (is_open)
    if (auto answer = execute(*group, request)) return done(*std::move(answer));
  // A store that began now would be lost with the leadership.
  if (!own(*group).store && group->replica.transferring())
    return done(fail(ErrorCode::kUnavailable, "leadership of this partition is being handed over"));
  // A transaction's read is not confirmed, so it can arrive before the logged store is applied.
  if (!own(*group).store && group->state.applied().term != group->replica.term())
    return done(fail(ErrorCode::kUnavailable, "the partition's new leader is applying its log"));
  if (own(*group).requests.size() >= kWaitingMax)
    return done(fail(ErrorCode::kOverloaded, "too many requests wait for the partition's leader"));
  own(*group).requests.push_back({std::move(request), std::move(done)});
  if (is_open) return;
  // A command that waited for a timestamp may have been refused afterwards.
  const Time now = host_.clock->now();
  if (pauses || (begins && now - *own(*group).begins < options_.raft.election_timeout_max)) return;
  if (own(*group).store) return begin(*group, EphemeralBegin::kGoesOn);
  begin(*group, group->state.has_whole_ephemeral() ? EphemeralBegin::kTakesOver
                                                   : EphemeralBegin::kStartsEmpty);
}

void EphemeralStores::serve_waiting(Group& group) {
  if (!group.leadership) return;
  for (auto& [request, done] : std::exchange(own(group).requests, {}))
    serve(std::move(request), std::move(done));
}

bool EphemeralStores::draw_version(Group& group, ReadRequest& request) {
  Ephemeral& store = *own(group).store;
  const Timestamp last = store.last_version();
  if (!request.command && !(request.script && request.script->program->may_write_ephemeral)) {
    if (request.query.shows_versions)
      request.query.open_version = proposer_.open_version(group.id, last);
    return true;
  }
  if (!own(group).requests.empty()) return false;  // a write does not pass those that wait
  proposer_.observe(
      {.version = request.command ? request.command->heard : request.script->observed});
  const UniqueVersions::Keys keys =
      request.command ? UniqueVersions::keys_of(*request.command) : ~UniqueVersions::Keys();
  const std::optional<Timestamp> version =
      proposer_.unique_version(group, own(group).versions, keys, last);
  if (!version) return false;
  own(group).versions.add(keys, last, *version);
  if (request.command)
    request.command->heard = *version;
  else
    store.observe(*version);
  return true;
}

std::optional<Result<ReadAnswer>> EphemeralStores::execute(Group& group, ReadRequest& request) {
  Ephemeral& store = *own(group).store;
  if (request.command && request.command->kind == partition::kPrepare)
    intents_alarm_.within(kIntentsInterval);
  if (groups_.level_of(group) < kSpacingLevel) return store.serve(request);
  store.set_level(groups_.level_of(group));
  if (groups_.level_of(group) >= kUniqueVersionsLevel) {
    if (!draw_version(group, request)) return std::nullopt;
    return store.serve(request);
  }
  ShownVersions& shown = own(group).shown;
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
  memory_.set_limit(shares.limit(loop));
  if (bytes() > options_.ephemeral_bytes) {
    SOMETIMES(ephemeral_memory_borrowed);
    memory_.make_room();
  }
  shares.report(loop, bytes());
  limit_expires_ = host_.clock->now() + kLimitInterval;
  if (bytes() > 0)
    limit_alarm_.within(bytes() > options_.ephemeral_bytes ? kLimitInterval : kIdleLimitInterval);
}

void EphemeralStores::report_old_intents() {
  if (groups_.stopped()) return;
  for (auto& group : groups_) {
    if (!group->leadership || !own(*group).store || !own(*group).store->has_intents()) continue;
    intents_alarm_.within(kIntentsInterval);
    for (std::string& intent : own(*group).store->old_intents(kOldIntent, kOldIntentsMax))
      groups_.publish(AbandonedTransaction{std::move(intent)});
  }
}

// The first entry of a term records whether the previous leader's store is lost.
void EphemeralStores::begin(Group& group, EphemeralBegin how) {
  own(group).begins = host_.clock->now();
  partition::Command begin{.kind = partition::kEphemeralBegin,
                           .body = partition::ephemeral_begin(how)};
  if (auto proposed = proposer_.propose(group, std::move(begin), groups_.next_own_token());
      !proposed)
    close(group, proposed.error());
}

void EphemeralStores::on_applied(Group& group, Index applied) {
  if (own(group).transfer) return write_next_part(group);
  if (group.state.ephemeral_begin() != raft::LogPosition{applied, group.replica.term()}) return;
  if (applied <= own(group).begins_outdated) return;
  own(group).begins.reset();
  const std::vector<std::string> parts = group.state.take_ephemeral();
  if (!own(group).store) {
    SOMETIMES(ephemeral_store_begins);
    own(group).store = std::make_unique<Ephemeral>(
        host_, memory_, partition::whole_spaces(group.state.descriptor()), groups_.level_of(group),
        group.state.ephemeral_losses(), parts, [this, &group] { return groups_.log_time(group); },
        [this](const std::string& lock) {
          groups_.publish(LockExpired{lock, /*ephemeral=*/true});
        });
    own(group).store->observe(proposer_.observed());  // SHV4
    if (own(group).store->has_intents()) intents_alarm_.within(kIntentsInterval);
  }
  auto requests = std::exchange(own(group).requests, {});
  for (auto& [request, done] : requests) {
    if (auto answer = execute(group, request))
      done(*std::move(answer));
    else
      own(group).requests.emplace_back(std::move(request), std::move(done));
  }
}

void EphemeralStores::close(Group& group, const Error& error) {
  if (!group.leadership) return;
  if (own(group).store) SOMETIMES(ephemeral_store_ends);
  if (own(group).store) own(group).begins_outdated = group.replica.status().last.index;
  own(group).store.reset();
  own(group).begins.reset();
  if (auto leaving = std::exchange(own(group).transfer, {}); leaving && leaving->then)
    leaving->then();
  auto requests = std::exchange(own(group).requests, {});
  for (auto& [request, done] : requests) done(fail(error));
}

void EphemeralStores::on_new_range(Group& group) {
  if (!group.leadership || !own(group).store) return;
  own(group).store.reset();
  if (auto left = std::exchange(own(group).transfer, {}); left && left->then)
    host_.scheduler->post(groups_.guard(std::move(left->then)));
}

void EphemeralStores::write_to_log(Group& group, Callback<void()> then) {
  if (!group.leadership) return then();
  if (own(group).transfer && own(group).transfer->then) {
    // Another move is under way: both continue when the store is in the log.
    own(group).transfer->then = [first = std::move(own(group).transfer->then),
                                 second = std::move(then)]() mutable {
      first();
      second();
    };
    return;
  }
  if (!own(group).store || own(group).transfer || !group.leads()) return then();
  own(group).begins_outdated = group.replica.status().last.index;
  own(group).transfer.emplace(EphemeralState::Transfer{
      .parts = own(group).store->hand_over(std::min(kPartBytes, options_.value_bytes_max),
                                           groups_.level_of(group)),
      .then = std::move(then)});
  write_next_part(group);
}

bool EphemeralStores::write_to_log_at_once(Group& group) {
  // An empty part tests the log, since hand_over() is costly and may evict keys.
  if (!propose_part(group, 0, /*is_last=*/false, "")) return false;
  SOMETIMES(ephemeral_store_leaves_a_slow_disk);
  own(group).begins_outdated = group.replica.status().last.index;
  own(group).transfer.emplace(EphemeralState::Transfer{.given = true});
  const std::vector<std::string> parts = own(group).store->hand_over(
      std::min(kPartBytes, options_.value_bytes_max), groups_.level_of(group));
  for (size_t i = 0; i < parts.size(); ++i)
    if (!propose_part(group, i, i + 1 == parts.size(), parts[i])) break;
  return true;
}

bool EphemeralStores::propose_part(Group& group, size_t number, bool is_last,
                                   std::string_view bytes) {
  partition::Command part{.kind = partition::kEphemeralPart,
                          .body = partition::ephemeral_part(number, is_last, bytes)};
  return proposer_.propose(group, std::move(part), groups_.next_own_token()).has_value();
}

void EphemeralStores::write_next_part(Group& group) {
  EphemeralState::Transfer& leaving = *own(group).transfer;
  if (!leaving.then || (leaving.proposed > 0 && group.state.ephemeral_parts() != leaving.proposed))
    return;
  if (leaving.proposed < leaving.parts.size()) {
    const size_t number = leaving.proposed++;
    if (propose_part(group, number, leaving.proposed == leaving.parts.size(),
                     leaving.parts[number]))
      return;
    SOMETIMES(ephemeral_store_not_left);
  }
  // In a turn of its own, for an entry may be in the middle of being applied.
  host_.scheduler->post(groups_.guard([&group, then = std::exchange(leaving.then, {})]() mutable {
    then();
    if (group.leadership && own(group).transfer) own(group).transfer->given = true;
  }));
}

void EphemeralStores::resume_if_still_leader(Group& group) {
  if (!group.leads() || !own(group).transfer || !own(group).transfer->given ||
      group.leadership->split_or_merge || group.replica.transferring())
    return;
  SOMETIMES(ephemeral_store_stays);
  own(group).transfer.reset();
  begin(group, EphemeralBegin::kGoesOn);
}

// Only the present replicas hold the logged store, so the leader loads it before the members change.
void EphemeralStores::take_over_if_logged(Group& group) {
  if (group.state.has_whole_ephemeral() && !own(group).store && !own(group).begins &&
      !group.leadership->split_or_merge && group.replica.can_serve() &&
      !group.replica.transferring())
    begin(group, EphemeralBegin::kTakesOver);
}

}  // namespace kahuna::node
