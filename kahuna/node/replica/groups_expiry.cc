// Keys that expire (expiry.h), and rows that follow from the records (partition/derived.h).
#include <algorithm>

#include "kahuna/node/replica/groups_group.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr Duration kPace = Duration::millis(2);          // of steps in the background
constexpr Duration kExpiryRetry = Duration::millis(50);  // after a refusal
constexpr Duration kBirthPause = Duration::millis(25);
constexpr size_t kRecordsPerStep = 2'000, kGroupsPerStep = 64;

}  // namespace

// Sets the time of the next expiry or stamp; deadline_of() reads it.
void Groups::arm_expiry(Group& group) {
  group.expires_at = Time::max();
  if (group.replica.role() != raft::Role::kLeader || group.install) return;
  group.expires_at = next_stamp_at(group);
  if (group.state.is_frozen()) return;
  for (std::string& name : group.expiry.take_ended()) hooks_.on_ended(std::move(name));
  if (group.expiry.loads()) return work_soon();
  const LogTime next = group.expiry.next();
  if (!next) return;
  const LogTime now = log_time(group);
  // It has passed when log time is greater.
  const uint64_t left = next >= now ? next.value() - now.value() + 1 : 0;
  constexpr uint64_t kFar = uint64_t{1} << 40;  // 35 years
  const Time due =
      host_.clock->now() + Duration::millis(static_cast<int64_t>(std::min(left, kFar)));
  group.expires_at = std::min(group.expires_at, std::max(due, group.expiry.rests_until()));
}

void Groups::expire(Group& group) {
  const bool is_stamped = stamp_if_due(group);
  const LogTime next = group.expiry.next();
  const LogTime now = log_time(group);
  if (!next || next >= now || group.state.is_frozen()) {
    arm_expiry(group);
    if (!is_stamped) group.expires_at = host_.clock->now() + kExpiryRetry;
    return;
  }
  if (!group.timely) {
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
  if (auto accepted = propose_now(group, command, next_own_token_--); accepted) {
    group.expiry.named(group.writes.back().at.index);
    group.expires_at = Time::max();
    return;
  }
  // What it has named is found again.
  SOMETIMES(expiry_refused);
  if (!MUTANT(refused_expiry_forgotten)) group.expiry.begin();
  group.expires_at = host_.clock->now() + kExpiryRetry;
}

// --- in the background ---

void Groups::work_soon() {
  if (!work_timer_)
    work_timer_ = host_.clock->call_at(host_.clock->now() + kPace, guarded([this] { work(); }));
}

// The walks that follow a split would take the processor from the child's election.
void Groups::postpone_work() {
  if (work_timer_) return;
  work_timer_ = host_.clock->call_at(host_.clock->now() + kBirthPause, guarded([this] { work(); }));
}

void Groups::work() {
  work_timer_ = 0;
  if (stopped_) return;
  size_t loaded = 0;
  bool has_walked = false;
  const auto has_state = [](const Group& group) {
    return !group.install && !group.replica.status().stateless;
  };
  for (auto& group : groups_) {
    if (!has_state(*group)) continue;
    if (!group->state.is_derived()) {
      // What is being saved is neither in the engine nor known to be new.
      if (!std::exchange(has_walked, true) && !batch_) {
        if (auto looked = group->state.derive(kRecordsPerStep); !looked)
          return engine_failed(looked.error());
        if (!std::exchange(group->unsaved, true)) unsaved_.push_back(group.get());
        save_derived_ = true;
        consider_save();
      }
      // A long walk must not delay the deadlines of the other partitions.
      work_soon();
      continue;
    }
    if (!group->expiry.loads()) continue;
    if (auto read = group->expiry.load(group->state); !read) return engine_failed(read.error());
    touch(*group);
    if (group->expiry.loads() || ++loaded == kGroupsPerStep) return work_soon();
  }
}

}  // namespace kahuna::node
