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

constexpr size_t kWaitingMax = 10'000;
constexpr Duration kLimitInterval = Duration::millis(100),
                   kIdleLimitInterval = Duration::seconds(2);
constexpr Duration kIntentsInterval = Duration::seconds(1), kOldIntent = Duration::seconds(5);
constexpr size_t kOldIntentsMax = 64;
constexpr Duration kStepPause = Duration::micros(100);  // the loop serves requests in between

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
  // A store that began now would be lost with the leadership, and a logged one stays logged (EST3).
  const bool is_logged = own(*group).transfer && own(*group).transfer->outcome;
  if ((!own(*group).store && group->replica.transferring()) ||
      (groups_.is_retired() && !group->replica.transferring() &&
       (is_logged || (!own(*group).store && !own(*group).is_opening()))))
    return done(fail(ErrorCode::kUnavailable, "leadership of this partition is being handed over"));
  // A transaction's read is not confirmed, so it can arrive before the logged store is applied.
  if (!own(*group).store && group->state.applied().term != group->replica.term())
    return done(fail(ErrorCode::kUnavailable, "the partition's new leader is applying its log"));
  if (own(*group).requests.size() >= kWaitingMax)
    return done(fail(ErrorCode::kOverloaded, "too many requests wait for the partition's leader"));
  own(*group).requests.push_back({std::move(request), std::move(done)});
  if (is_open || pauses || (own(*group).arrival && !begins)) return;
  // A command that waited for a timestamp may have been refused afterwards.
  if (begins && now() - *own(*group).begins < options_.raft.election_timeout_max) return;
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
  store.set_level(groups_.level_of(group));
  store.set_token_floor(group.state.token_floor());
  if (!draw_version(group, request)) return std::nullopt;
  return store.serve(request);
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
  const std::optional<Time> earlier = std::exchange(own(group).begins, now());
  partition::Command begin{.kind = partition::kEphemeralBegin,
                           .body = partition::ephemeral_begin(how)};
  const auto proposed = proposer_.propose(group, std::move(begin), groups_.next_own_token());
  if (proposed) return;
  if (!earlier) return close(group, proposed.error());
  // The earlier entry may still open the store, so the leader must go on waiting for it (EPH4).
  own(group).begins = earlier;
  fail_waiting(group, proposed.error());
}

void EphemeralStores::on_applied(Group& group, Index applied) {
  if (own(group).transfer && own(group).store) return note_applied_parts(group, applied);
  if (group.state.ephemeral_begin() != raft::LogPosition{applied, group.replica.term()}) return;
  if (applied <= own(group).begins_outdated) return;
  own(group).begins.reset();
  std::vector<std::string> parts = group.state.take_ephemeral();
  if (own(group).store) return execute_waiting(group);
  if (!own(group).arrival && !parts.empty())
    own(group).arrival.emplace(EphemeralState::Arrival{.parts = PartsReader(std::move(parts)),
                                                       .losses = group.state.ephemeral_losses()});
  if (own(group).arrival) return step_soon(group);
  if (group.state.ephemeral_losses() > 0)
    report_loss(group, "no earlier leader has passed on its ephemeral keys and locks");
  std::unique_ptr<Ephemeral> store = make_store(group, std::nullopt);
  while (!store->load()) continue;
  if (group.state.ephemeral_losses() > 0) store->refuse_earlier_operations(proposer_.watermark());
  open(group, std::move(store));
}

std::unique_ptr<Ephemeral> EphemeralStores::make_store(Group& group,
                                                       std::optional<PartsReader> parts) {
  return std::make_unique<Ephemeral>(
      host_, memory_, partition::whole_spaces(group.state.descriptor()), groups_.level_of(group),
      group.state.ephemeral_losses(), group.state.downtime().total_ms, std::move(parts),
      [this, &group] { return groups_.log_time(group); },
      [this](const std::string& lock) { groups_.publish(LockExpired{lock, /*ephemeral=*/true}); });
}

bool EphemeralStores::load_step(Group& group) {
  EphemeralState::Arrival& arrival = *own(group).arrival;
  if (own(group).transfer) note_progress(group);
  if (!arrival.store) {
    if (!arrival.parts->join()) return true;
    const bool is_whole = arrival.parts->is_whole();
    // The keys are lost, so a second entry counts a loss (EPH2).
    if (!is_whole && group.state.ephemeral_losses() == arrival.losses) {
      if (!own(group).begins) begin(group, EphemeralBegin::kStartsEmpty);
      return transfer_step(group);
    }
    if (!is_whole) SOMETIMES(ephemeral_locks_arrive_alone);
    if (!is_whole)
      report_loss(group, "the former leader has passed on its ephemeral locks, but not its keys");
    arrival.store = make_store(group, std::exchange(arrival.parts, {}));
  }
  if (!arrival.store->load()) return true;
  std::unique_ptr<Ephemeral> store = std::move(arrival.store);
  own(group).arrival.reset();
  if (options_.ephemeral_shares) update_limit();
  if (memory_.is_full())
    report_loss(group, "its ephemeral keys exceed this node's memory for them; some are evicted");
  open(group, std::move(store));
  return false;
}

void EphemeralStores::open(Group& group, std::unique_ptr<Ephemeral> store) {
  SOMETIMES(ephemeral_store_begins);
  own(group).store = std::move(store);
  own(group).store->observe(
      proposer_.observed());  // its versions lie above those of earlier leaders
  if (own(group).store->has_intents()) intents_alarm_.within(kIntentsInterval);
  groups_.touch(group);
  if (own(group).transfer) return step_soon(group);
  if (!own(group).begins) execute_waiting(group);
}

void EphemeralStores::execute_waiting(Group& group) {
  for (auto& [request, done] : std::exchange(own(group).requests, {})) {
    if (auto answer = execute(group, request))
      done(*std::move(answer));
    else
      own(group).requests.emplace_back(std::move(request), std::move(done));
  }
}

void EphemeralStores::fail_waiting(Group& group, const Error& error) {
  for (auto& [request, done] : std::exchange(own(group).requests, {})) done(fail(error));
}

void EphemeralStores::step_soon(Group& group) {
  if (!std::exchange(own(group).awaits_step, true)) steps_.push_back(&group);
  step_alarm_.within({});
}

// EST2.
void EphemeralStores::take_steps() {
  constexpr size_t kStepsAtOnce = 4;
  constexpr Duration kLatePause = Duration::millis(40);
  if (!discarded_.empty() && discarded_.front()->free_some()) discarded_.pop_front();
  const bool is_late = !steps_.empty() && FAULT_POINT(ephemeral_steps_are_late);
  for (size_t left = is_late ? 1 : kStepsAtOnce; left > 0 && !steps_.empty(); --left) {
    Group& group = *steps_.front();
    steps_.pop_front();
    if (groups_.stopped() || !group.leadership) continue;
    if (!std::exchange(own(group).awaits_step, false) || !group.leads()) continue;
    if (!(own(group).arrival ? load_step(group) : transfer_step(group))) continue;
    if (!std::exchange(own(group).awaits_step, true)) steps_.push_back(&group);
  }
  if (!steps_.empty() || !discarded_.empty()) step_alarm_.within(is_late ? kLatePause : kStepPause);
}

void EphemeralStores::discard_store(Group& group) {
  const auto discard = [this](std::unique_ptr<Ephemeral> store) {
    if (!store || store->free_some()) return;
    discarded_.push_back(std::move(store));
    step_alarm_.within(kStepPause);
  };
  discard(std::move(own(group).store));
  if (auto arrival = std::exchange(own(group).arrival, {})) discard(std::move(arrival->store));
}

void EphemeralStores::report_loss(const Group& group, const std::string& text) {
  groups_.publish(EphemeralLoss{"partition " + std::to_string(group.id.value()) + ": " + text});
}

void EphemeralStores::report_if_unlogged(Group& group, std::string_view cause) {
  const EphemeralState& its = own(group);
  if (!its.arrival && (!its.store || its.store->empty())) return;
  if (its.transfer && its.transfer->outcome && its.transfer->outcome->has_value()) return;
  const bool has_locks = its.store && its.transfer && group.state.has_whole_ephemeral();
  report_loss(group, std::string(has_locks ? "ephemeral keys" : "ephemeral keys and locks") +
                         " were not passed on: " + std::string(cause));
}

void EphemeralStores::report_unlogged() {
  for (auto& group : groups_)
    if (group->leadership) report_if_unlogged(*group, "this node stops");
}

void EphemeralStores::close(Group& group, const Error& error) {
  if (!group.leadership) return;
  if (own(group).store) SOMETIMES(ephemeral_store_ends);
  if (own(group).store || own(group).arrival)
    own(group).begins_outdated = group.replica.status().last.index;
  report_if_unlogged(group, error.text);
  own(group).begins.reset();
  if (own(group).is_being_logged()) end_transfer(group, fail(error));
  own(group).transfer.reset();
  discard_store(group);
  fail_waiting(group, error);
}

void EphemeralStores::on_new_range(Group& group) {
  if (!group.leadership || !own(group).store) return;
  if (own(group).is_being_logged())
    end_transfer(group, fail(ErrorCode::kUnavailable, "the partition's range has changed"));
  own(group).transfer.reset();
  discard_store(group);
}

// Only the present replicas hold the logged store, so the leader loads it before the members change.
void EphemeralStores::take_over_if_logged(Group& group) {
  if (group.state.has_whole_ephemeral() && !own(group).store && !own(group).is_opening() &&
      !group.leadership->split_or_merge && group.replica.can_serve() &&
      !group.replica.transferring() && !groups_.is_retired())
    begin(group, EphemeralBegin::kTakesOver);
}

}  // namespace kahuna::node
