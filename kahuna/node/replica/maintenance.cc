#include "kahuna/node/replica/maintenance.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/replica/proposer.h"
#include "kahuna/node/replica/split_merge.h"
#include "kahuna/node/replica/state_saver.h"
#include "kahuna/partition/kinds.h"
#include "kahuna/partition/lock.h"
#include "kahuna/partition/transactions.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr Duration kPace = Duration::millis(2);          // of steps in the background
constexpr Duration kExpiryRetry = Duration::millis(50);  // after a refusal
constexpr Duration kPauseAfterSplit = Duration::millis(25);
constexpr size_t kRecordsPerStep = 2'000, kGroupsPerStep = 64;
constexpr Duration kTransactionsPace = Duration::seconds(1);
// A transaction counts as abandoned after so much log time.
constexpr uint64_t kDecidedMs = 1'000, kUndecidedMs = 5'000;
constexpr size_t kReportsMax = 256;  // of one partition at a time

}  // namespace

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
  group.expires_at = std::min(group.expires_at, std::max(due, group.expiry.rests_until()));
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
  partition::Command command = group.expiry.name(now, engine_.kept().horizon);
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
  if (auto read = group.expiry.skip_tombstones(group.state); !read) {
    groups_.engine_failed(read.error());
    return false;
  }
  if (next_stamp_at(group) > host_.clock->now()) return true;
  SOMETIMES(idle_leader_stamps);
  return stamp(group);
}

bool Maintenance::stamp(Group& group) {
  const LogTime now = proposer_.log_time(group);
  if (now == group.last_stamp) return true;
  const partition::Command nothing{.kind = partition::kExpire, .body = partition::expiry_of({})};
  const bool can_write = !groups_.stopped() && !disk_.is_full() && group.stalled_persists.empty();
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

void Maintenance::work() {
  if (groups_.stopped()) return;
  size_t loaded = 0;
  bool has_walked = false;
  const auto has_state = [](const Group& group) {
    return !group.install && !group.replica.status().stateless;
  };
  for (auto& group : groups_) {
    if (!has_state(*group)) continue;
    if (!group->state.is_derived()) {
      // The rows of a batch in progress are neither in the engine nor marked as new.
      if (!std::exchange(has_walked, true) && !saver_.is_saving()) {
        if (auto looked = group->state.derive(kRecordsPerStep); !looked)
          return groups_.engine_failed(looked.error());
        saver_.save_derived(*group);
      }
      // A long walk must not delay the deadlines of the other partitions.
      work_soon();
      continue;
    }
    if (!group->expiry.loads()) continue;
    if (auto read = group->expiry.load(group->state); !read)
      return groups_.engine_failed(read.error());
    groups_.touch(*group);
    if (group->expiry.loads() || ++loaded == kGroupsPerStep) return work_soon();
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
