#include "kahuna/node/replica/maintenance.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/replica/proposer.h"
#include "kahuna/node/replica/split_merge.h"
#include "kahuna/node/replica/state_saver.h"
#include "kahuna/partition/kinds.h"
#include "kahuna/partition/lock.h"
#include "kahuna/partition/rows.h"
#include "kahuna/partition/transactions.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr Duration kPace = Duration::millis(2);          // of steps in the background
constexpr Duration kExpiryRetry = Duration::millis(50);  // after a refusal
constexpr Duration kPauseAfterSplit = Duration::millis(25);
constexpr size_t kGroupsPerStep = 64;
constexpr Duration kTransactionsPace = Duration::seconds(1);
// A transaction counts as abandoned after so much log time.
constexpr uint64_t kDecidedMs = 1'000, kUndecidedMs = 5'000;
constexpr size_t kReportsMax = 256;  // of one partition at a time

}  // namespace

template <class Step>
bool Maintenance::attempt(Step step) {
  Result<> outcome;
  const auto run = [&] {
    if (auto result = step(); !result) outcome = fail(std::move(result.error()));
  };
  is_fetching_ = !disk_reads_.attempt(misses_, run, [this] {
    is_fetching_ = false;
    work_soon();
  });
  if (!is_fetching_ && !outcome) groups_.engine_failed(outcome.error());
  return !is_fetching_ && outcome;
}

void Maintenance::arm_expiry(Group& group) {
  group.expires_at = Time::max();
  if (group.replica.role() != raft::Role::kLeader || group.install) return;
  group.expires_at = next_stamp_at(group);
  if (group.state.is_frozen()) return;
  for (std::string& name : group.expiry.take_ended()) {
    if (name.starts_with(partition::kLockPrefix))
      hooks_.publish(LockExpired{std::move(name)});
    else
      hooks_.publish(LeaseExpired{std::move(name)});
  }
  if (group.expiry.loads()) return work_soon();
  const LogTime next = group.expiry.next();
  if (!next) return;
  const LogTime now = proposer_.log_time(group);
  // It has passed when log time is greater.
  const uint64_t left = next >= now ? next.value() - now.value() + 1 : 0;
  constexpr uint64_t kFar = uint64_t{1} << 40;  // 35 years
  const Time due =
      host_.clock->now() + Duration::millis(static_cast<int64_t>(std::min(left, kFar)));
  group.expires_at = std::min(group.expires_at, std::max(due, group.expiry_turn));
}

void Maintenance::expire(Group& group) {
  const bool is_stamped = stamp_if_due(group);
  const LogTime next = group.expiry.next();
  const LogTime now = proposer_.log_time(group);
  if (!next || next >= now || group.state.is_frozen()) {
    arm_expiry(group);
    if (!is_stamped) group.expires_at = host_.clock->now() + kExpiryRetry;
    return;
  }
  if (!group.has_timestamp) {
    SOMETIMES(expiry_waits_for_a_timestamp);
    group.expires_at = host_.clock->now() + kExpiryRetry;
    return;
  }
  if (!group.barriers.empty()) {  // an expiry would remove them
    SOMETIMES(expiry_waits_for_a_reader);
    group.barriers.delay(host_.clock->now());
    group.expires_at = host_.clock->now() + kPace;
    return;
  }
  partition::Command command =
      group.expiry.name(now, engine_.kept().horizon, pace.step_keys(host_.clock->now()));
  group.expiry_turn = pace.on_step(group.expiry.named_keys(), host_.clock->now());
  if (auto accepted = proposer_.propose_now(group, command, groups_.next_own_token()); accepted) {
    group.expiry.named(group.writes.back().at.index);
    group.expires_at = Time::max();
    return;
  }
  // The leader reloads its deadlines, since the command has taken some.
  SOMETIMES(expiry_refused);
  if (!MUTANT(refused_expiry_forgotten)) group.expiry.begin();
  group.expires_at = host_.clock->now() + kExpiryRetry;
}

Time Maintenance::next_stamp_at(Group& group) {
  const auto deadline = group.expiry.first_live_deadline();
  if (!deadline || group.state.level() <= kFirstSemanticLevel || MUTANT(idle_leader_never_stamps))
    return Time::max();
  const uint64_t now = proposer_.log_time(group).value();
  const uint64_t last = group.last_stamp.value();
  const uint64_t left = deadline->value() - std::min(last, deadline->value());
  // The last quarter is the time in which the stamp reaches the followers.
  const uint64_t due = last + (partition::unstamped_ms_max(left) * 3 / 4);
  return host_.clock->now() + Duration::millis(static_cast<int64_t>(due - std::min(now, due)));
}

bool Maintenance::stamp_if_due(Group& group) {
  if (next_stamp_at(group) > host_.clock->now()) return true;
  // After a miss the leader stamps, which is always safe.
  if (!is_fetching_) attempt([&] { return group.expiry.skip_tombstones(group.state); });
  if (groups_.stopped()) return false;
  if (next_stamp_at(group) > host_.clock->now()) return true;
  SOMETIMES(idle_leader_stamps);
  return stamp(group);
}

bool Maintenance::stamp(Group& group) {
  const LogTime now = proposer_.log_time(group);
  if (now == group.last_stamp) return true;
  const partition::Command nothing{.kind = partition::kExpire, .body = partition::expiry_of({})};
  const bool can_write = !groups_.stopped() && !disk_.is_full(DiskWatch::Part::kJournal) &&
                         group.stalled_persists.empty();
  if (!can_write ||
      !group.replica.propose(host_.clock->now(), raft::EntryKind::kCommand,
                             partition::encode(nothing, now), proposer_.level_of(group))) {
    SOMETIMES(stamp_refused);
    return false;
  }
  group.last_stamp = now;
  groups_.touch(group);
  return true;
}

void Maintenance::work_soon() {
  if (!work_timer_.is_pending()) work_timer_.start_after(kPace, [this] { work(); });
}

void Maintenance::postpone_work() {
  if (!work_timer_.is_pending()) work_timer_.start_after(kPauseAfterSplit, [this] { work(); });
}

void Maintenance::size_cache() {
  size_t taken = 0;
  for (const auto& group : groups_) taken += group->state.operation_bytes();
  const size_t bytes = options_.cache_bytes;
  heads_->set_bytes_max(bytes - std::min(taken, bytes / 8 * 7));
}

bool Maintenance::derive(Group& group) {
  // The rows of a batch in progress are neither in the engine nor marked as new.
  if (saver_.is_saving()) return false;
  Result<bool> needs_save;
  const size_t records = std::min(partition::kWalkRecords, options_.limits.index_step);
  if (attempt([&] { return needs_save = group.state.derive(records); }) && *needs_save)
    saver_.save_derived(group);
  return group.state.is_derived();
}

bool Maintenance::load_deadlines(Group& group) {
  if (!attempt([&] { return group.expiry.load(group.state); })) return false;
  groups_.touch(group);
  return !group.expiry.loads();
}

void Maintenance::work() {
  size_t loaded = 0;
  bool has_derived = false;
  for (auto& group : groups_) {
    if (groups_.stopped() || is_fetching_) return;
    if (group->install || group->replica.status().stateless) continue;
    if (!group->state.is_derived() && (std::exchange(has_derived, true) || !derive(*group)))
      work_soon();
    if (group->expiry.is_partial() && group->state.has_all_deadlines() &&
        !MUTANT(walked_deadlines_not_loaded))
      group->expiry.begin();
    if (!group->expiry.loads() || groups_.stopped() || is_fetching_) continue;
    if (!load_deadlines(*group) || ++loaded == kGroupsPerStep) return work_soon();
  }
}

void Maintenance::check_transactions_soon() {
  if (!transactions_timer_.is_pending())
    transactions_timer_.start_after(kTransactionsPace, [this] { check_transactions(); });
}

void Maintenance::check_transactions() {
  if (groups_.stopped()) return;
  bool more = false;
  for (auto& group : groups_) {
    if (group->replica.role() != raft::Role::kLeader || group->install) continue;
    if (group->state.is_frozen()) splits_.publish_frozen(*group);
    const partition::Transactions& transactions = group->state.transactions();
    if (transactions.empty()) continue;
    more = true;
    const uint64_t now = proposer_.log_time(*group).value();
    size_t reported = 0;
    const auto report = [&](std::string_view position, const partition::Intent& intent) {
      if (++reported <= kReportsMax)
        hooks_.publish(AbandonedTransaction{partition::encode_intent_owner(position, intent)});
    };
    for (const auto& [name, record] : transactions.records()) {
      const bool decided = record.verdict != partition::Verdict::kUndecided;
      if (now > record.since.value() + (decided ? kDecidedMs : kUndecidedMs))
        report({}, {.id = record.id, .anchor = record.anchor, .age = record.age});
    }
    for (const auto& [position, intent] : transactions.intents())
      if (now > intent.since.value() + kUndecidedMs) report(position, intent);
  }
  if (more) check_transactions_soon();
}

}  // namespace kahuna::node
