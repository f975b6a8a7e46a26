#include "kahuna/node/replica/maintenance.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/retention_rules.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/transactions.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr Duration kPace = Duration::millis(2);          // of steps in the background
constexpr Duration kExpiryRetry = Duration::millis(50);  // after a refusal
constexpr Duration kReviewPace = Duration::millis(10);   // of due keys that are held
constexpr Duration kPauseAfterSplit = Duration::millis(25);
constexpr uint64_t kBacklogMs = 20;  // a partition with a deadline so long ago has a backlog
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

void Maintenance::reload_deadlines(Group& group) {
  own(group).expiry.begin();
  own(group).loaded_at = host_.clock->now();
  own(group).last_due_write = group.state.last_version();
}

void Maintenance::on_applied(Group& group, Index entry) {
  Expiry& expiry = own(group).expiry;
  expiry.set_downtime(group.state.downtime());
  size_t added = 0;
  for (const auto& change : group.state.changed()) {
    expiry.changed(entry, change);
    added += change.deadline ? 1 : 0;
    if (!change.before || !change.was_alive) continue;
    on_timestamp(change.version);
    if (change.before < group.state.key_time(group.state.log_time()))
      own(group).last_due_write = std::max(own(group).last_due_write, change.version);
  }
  if (added > 0 && !expiry.is_named(entry)) {
    const uint64_t now = group.state.log_time().value();
    if (now - std::min(now, expiry.bound().value()) > kBacklogMs) pace_.on_deadlines(added);
  }
  expiry.applied(entry);
}

void Maintenance::arm_expiry(Group& group) {
  if (!group.leads()) return;
  own(group).expires_at = next_stamp_at(group);
  if (group.state.is_frozen()) return;
  for (std::string& name : own(group).expiry.take_ended()) {
    if (name.starts_with(partition::kLockPrefix))
      groups_.publish(LockExpired{std::move(name)});
    else
      groups_.publish(LeaseExpired{std::move(name)});
  }
  Deadlines& its = own(group);
  if (its.expiry.loads()) work_soon();
  its.expires_at = std::min({its.expires_at, time_after(group, its.expiry.next_urgent()),
                             its.awaits_step ? Time::max() : time_after(group, its.expiry.next()),
                             its.expiry.has_held() ? its.review_at : Time::max()});
}

Time Maintenance::time_after(Group& group, LogTime deadline) {
  if (!deadline) return Time::max();
  const LogTime now = groups_.log_time(group);
  // It has passed when log time is greater.
  const uint64_t left = deadline >= now ? deadline.value() - now.value() + 1 : 0;
  constexpr uint64_t kFar = uint64_t{1} << 40;  // 35 years
  return host_.clock->now() + Duration::millis(static_cast<int64_t>(std::min(left, kFar)));
}

bool Maintenance::may_show_due_keys(PartitionId id, Timestamp at) {
  Group& group = *groups_.find(id);
  if (!group.leads()) return at != kLatest;
  const Deadlines& its = own(group);
  return its.last_due_write > at || its.expiry.may_have_due(groups_.log_time(group)) ||
         (its.expiry.has_named() && !group.state.transactions().intents().empty());
}

Timestamp Maintenance::due_mark(PartitionId id, LogTime deadline) {
  constexpr Timestamp kUnknown{1};
  Group& group = *groups_.find(id);
  if (!group.leads()) return kUnknown;
  const LogTime now = group.state.key_time(groups_.log_time(group));
  CHECK_LT(deadline, now);
  const auto since_ms = static_cast<uint64_t>((host_.clock->now() - own(group).loaded_at).millis());
  const uint64_t late_ms = now.value() - deadline.value();
  // Log time may have stood still before that.
  if (late_ms >= since_ms) return kUnknown;
  const Time due = host_.clock->now() - Duration::millis(static_cast<int64_t>(late_ms));
  return std::max(kUnknown, history_.known_at(due));
}

bool Maintenance::is_scheduled(PartitionId id, LogTime deadline) {
  Group& group = *groups_.find(id);
  if (!group.leads()) return false;
  const std::optional<LogTime> first = own(group).expiry.first_live_deadline();
  // A deadline before the first log time counts as that one.
  return first && (first->value() <= 1 || group.state.key_time(*first) <= deadline);
}

std::optional<std::vector<partition::Mortal>> Maintenance::all_due_keys(PartitionId id,
                                                                        LogTime now) {
  Group& group = *groups_.find(id);
  return group.leads() ? own(group).expiry.all_due(now) : std::nullopt;
}

Expiry::IsHeld Maintenance::held_keys(const Group& group) const {
  return
      [this, id = group.id](const std::string& position) { return hooks_.is_held(id, position); };
}

void Maintenance::expire(Group& group) {
  const bool is_stamped = stamp_if_due(group);
  const Time now = host_.clock->now();
  Deadlines& its = own(group);
  on_timestamp(proposer_.observed());
  if (its.expiry.has_held() && its.review_at <= now) {
    its.expiry.review_held(held_keys(group));
    if (its.expiry.has_held()) SOMETIMES(expiry_waits_for_a_holder);
    its.review_at = now + kReviewPace;
  }
  if (!group.state.is_frozen()) {
    if (!its.awaits_step && time_after(group, its.expiry.next()) <= now) {
      if (awaiting_step_.empty() && pace_.next_step() <= now)
        return propose_expiry(group, pace_.step_keys(now, /*is_alone=*/true));
      its.awaits_step = true;
      awaiting_step_.push_back(&group);
      if (!step_timer_.is_pending())
        step_timer_.start_at(pace_.next_step(), [this] { take_steps(); });
    }
    if (time_after(group, its.expiry.next_urgent()) <= now) return propose_expiry(group, 0);
  }
  arm_expiry(group);
  if (!is_stamped) its.expires_at = now + kExpiryRetry;
}

void Maintenance::take_steps() {
  const Time now = host_.clock->now();
  while (!awaiting_step_.empty() && !groups_.stopped()) {
    if (pace_.next_step() > now)
      return step_timer_.start_at(pace_.next_step(), [this] { take_steps(); });
    Group& group = *awaiting_step_.front();
    awaiting_step_.pop_front();
    if (!group.leadership || !std::exchange(own(group).awaits_step, false)) continue;
    // An urgent command may be in flight. It does not cost the group its step.
    if (group.leads() && !group.state.is_frozen() && !own(group).expiry.loads() &&
        time_after(group, own(group).expiry.bound()) <= now)
      propose_expiry(group, pace_.step_keys(now, awaiting_step_.empty()));
    groups_.touch(group);
  }
}

void Maintenance::propose_expiry(Group& group, size_t keys_max) {
  if (!group.leadership->proposals->has_timestamp) {
    SOMETIMES(expiry_waits_for_a_timestamp);
    own(group).expires_at = host_.clock->now() + kExpiryRetry;
    return;
  }
  if (proposer_.waits_for_readers(group)) {  // an expiry would remove them
    SOMETIMES(expiry_waits_for_a_reader);
    own(group).expires_at = host_.clock->now() + kPace;
    return;
  }
  Expiry& expiry = own(group).expiry;
  const auto& retention = options_.limits.retention;
  const auto rules = retention ? retention->get_if_any() : nullptr;
  partition::Command command = expiry.name(groups_.log_time(group), engine_.kept().horizon,
                                           keys_max, held_keys(group), rules.get());
  pace_.on_step(expiry.named_keys(), host_.clock->now(), disk_reads_.fetches());
  if (auto accepted = proposer_.propose_now(group, command, groups_.next_own_token()); accepted) {
    own(group).expiry.named(*accepted);
    own(group).expires_at = Time::max();
    return;
  }
  // The leader reloads its deadlines, since the command has taken some.
  SOMETIMES(expiry_refused);
  own(group).expiry.begin();
  own(group).expires_at = host_.clock->now() + kExpiryRetry;
}

Time Maintenance::next_stamp_at(Group& group) {
  const Time next = next_stamp_for_deadlines(group);
  const LogTime due = group.state.replies_due();
  if (!due) return next;
  constexpr uint64_t kPauseMs = 50;  // a busy partition's own entries free its replies
  const LogTime earliest(group.leadership->proposals->last_stamp.value() + kPauseMs);
  return std::min(next, time_after(group, std::max(due, earliest)));
}

Time Maintenance::next_stamp_for_deadlines(Group& group) {
  const auto deadline = own(group).expiry.first_live_deadline();
  if (!deadline) return Time::max();
  const uint64_t now = groups_.log_time(group).value();
  const uint64_t last = group.leadership->proposals->last_stamp.value();
  const uint64_t left = deadline->value() - std::min(last, deadline->value());
  // The last quarter is the time in which the stamp reaches the followers.
  const uint64_t due = last + (partition::unstamped_ms_max(left) * 3 / 4);
  return host_.clock->now() + Duration::millis(static_cast<int64_t>(due - std::min(now, due)));
}

bool Maintenance::stamp_if_due(Group& group) {
  if (next_stamp_at(group) > host_.clock->now()) return true;
  // After a miss the leader stamps, which is always safe.
  if (!is_fetching_) attempt([&] { return own(group).expiry.skip_tombstones(group.state); });
  if (groups_.stopped()) return false;
  if (next_stamp_at(group) > host_.clock->now()) return true;
  SOMETIMES(idle_leader_stamps);
  return proposer_.stamp(group);
}

void Maintenance::work_soon() {
  if (!work_timer_.is_pending()) work_timer_.start_after(kPace, [this] { work(); });
}

void Maintenance::postpone_work() {
  if (!work_timer_.is_pending()) work_timer_.start_after(kPauseAfterSplit, [this] { work(); });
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
  if (!attempt([&] { return own(group).expiry.load(group.state); })) return false;
  groups_.touch(group);
  return !own(group).expiry.loads();
}

void Maintenance::work() {
  size_t loaded = 0;
  bool has_derived = false;
  for (auto& group : groups_) {
    if (groups_.stopped() || is_fetching_) return;
    if (group->install || group->replica.status().stateless) continue;
    if (!group->state.is_derived() && (std::exchange(has_derived, true) || !derive(*group)))
      work_soon();
    if (!group->leadership) continue;
    if (own(*group).expiry.is_partial() && group->state.has_all_deadlines())
      own(*group).expiry.begin();
    if (!own(*group).expiry.loads() || groups_.stopped() || is_fetching_) continue;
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
    if (!group->leads() || group->install) continue;
    if (group->state.is_frozen()) publish_frozen(*group);
    const partition::Transactions& transactions = group->state.transactions();
    if (transactions.empty()) continue;
    more = true;
    const uint64_t now = groups_.log_time(*group).value();
    size_t reported = 0;
    const auto report = [&](std::string_view position, const partition::Intent& intent) {
      if (++reported <= kReportsMax)
        groups_.publish(AbandonedTransaction{partition::encode_intent_owner(position, intent)});
    };
    for (const auto& [name, record] : transactions.records()) {
      const bool decided = record.verdict != partition::Verdict::kUndecided;
      if (now > record.since.value() + (decided ? kDecidedMs : kUndecidedMs))
        report({}, {.id = record.id, .anchor = record.anchor, .age = record.age});
    }
    std::set<partition::TransactionName> seen;
    for (const auto& [position, intent] : transactions.intents())
      if (now > intent.since.value() + kUndecidedMs &&
          seen.insert(partition::name_of(intent.id)).second)
        report(position, intent);
  }
  if (more) check_transactions_soon();
}

void Maintenance::publish_frozen(const Group& group) {
  groups_.publish(PartitionFrozen{group.state.descriptor()});
  check_transactions_soon();
}

}  // namespace kahuna::node
