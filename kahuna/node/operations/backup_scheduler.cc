#include "kahuna/node/operations/backup_scheduler.h"

#include <algorithm>

#include "runtime/probe.h"
#include "runtime/sync.h"

namespace kahuna::node {
namespace {

constexpr Duration kSchedulePoll = Duration::millis(250), kLaterTurn = Duration::seconds(2);
constexpr int64_t kBackupRetryMs = 30'000;
constexpr size_t kBackupErrorBytesMax = 1000;

// A running backup must not delete files that the new schedule keeps.
bool cancels_backup(const BackupSchedule& before, const BackupSchedule& now) {
  return now.target != before.target || now.kept != before.kept ||
         now.kept_seconds != before.kept_seconds;
}

}  // namespace

void BackupScheduler::update() {
  if (const auto its = settings_.local(kBackupScheduleSetting);
      its && its->revision != schedule_revision_) {
    schedule_revision_ = its->revision;
    schedule_ = decode_backup_schedule(its->value).value_or(BackupSchedule());
  }
  if (const auto its = settings_.local(kBackupStateSetting);
      its && its->revision != state_revision_) {
    state_revision_ = its->revision;
    state_ = decode_backup_state(its->value).value_or(BackupState());
    state_seen_ = host_.clock->now();
  }
  if (!schedule_.target.empty() && options_.take_backup && fibers_.live() == 0)
    fibers_.spawn("backup schedule", [this](Suspend s) { watch(s); });
}

bool BackupScheduler::is_due() const {
  if (schedule_.is_paused) return false;
  if (!state_.runner.empty()) return host_.clock->now() - state_seen_ >= kTakeOver;
  // A time that lies far ahead comes from a wrong clock.
  const auto is_within = [now = wall_ms()](int64_t at, int64_t ms) {
    return now - ms < at && at < now + ms;
  };
  const auto every_ms = static_cast<int64_t>(schedule_.every_seconds * 1000);
  // After the failure of an earlier schedule, the new one is tried at once.
  if (!state_.error.empty())
    return state().error.empty() ||
           !is_within(state_.failed_ms, std::min(every_ms, kBackupRetryMs));
  return state_.target != schedule_.target || !is_within(state_.began_ms, every_ms);
}

Duration BackupScheduler::delay() const {
  if (!state_.error.empty()) return state_.failed_node == options_.name ? kLaterTurn : Duration();
  return state_.node.empty() || state_.node == options_.name ? Duration() : kLaterTurn;
}

void BackupScheduler::watch(Suspend s) {
  Time due_since = Time::max();
  while (!schedule_.target.empty()) {
    const Time now = host_.clock->now();
    // A node that has met no other member cannot know whether its clock is right.
    const bool knows_time =
        service_.agreed_clock().is_set() || service_.view().leads(kMetaPartition);
    const bool may_run =
        service_.view().is_open() && !service_.view().is_closed() && knows_time && is_due();
    due_since = may_run ? std::min(due_since, now) : Time::max();
    if (may_run && now - due_since >= delay()) {
      run(s);
      due_since = Time::max();
    }
    s.sleep_until(host_.clock->now() + kSchedulePoll);
  }
}

// No fiber can cancel another.
void BackupScheduler::cancel_job(Suspend s) {
  cancellation_.start_after({}, [this] { job_.cancel_all(); });
  while (cancellation_.is_pending()) s.sleep_until(host_.clock->now() + Duration::millis(1));
}

void BackupScheduler::run(Suspend s) {
  const BackupSchedule schedule = schedule_;
  BackupState state = state_;
  Revision revision = state_revision_;
  Time claimed = host_.clock->now();
  const auto record = [&] {
    const Time sent = host_.clock->now();
    ++state.renewals;
    const Result<Revision> written =
        settings_.replace(s, kBackupStateSetting, revision, encode(state), claimed + kClaimKept);
    if (written) revision = *written;
    if (written) claimed = sent;
    return written.has_value();
  };
  if (!state.runner.empty()) SOMETIMES(backup_is_taken_over);
  state.runner = options_.name;
  if (!record()) return;

  const int64_t began_ms = wall_ms();
  std::optional<Result<TakenBackup>> taken;
  Notify ended;
  job_.spawn("backup", [&](Suspend its) {
    taken = options_.take_backup(its, host_, service_, schedule);
    ended.all();
  });
  while (!taken) {
    ended.wait(s, claimed + kRenewal);
    if (!taken && cancels_backup(schedule, schedule_)) taken = fail(ErrorCode::kClosed, "");
    if (!taken && !record()) return cancel_job(s);
  }
  cancel_job(s);

  state.runner.clear();
  if (*taken) {
    state = {{},       state.renewals, (*taken)->id, options_.name, schedule.target,
             began_ms, (*taken)->bytes};
    state.warning = (*taken)->warning.substr(0, kBackupErrorBytesMax);
  } else if (!taken->error().text.empty()) {
    state.error = taken->error().text.substr(0, kBackupErrorBytesMax);
    state.failed_node = options_.name;
    state.failed_ms = wall_ms();
    state.failed_set_ms = schedule.set_ms;
  }
  if (options_.on_backup && (*taken || !taken->error().text.empty())) options_.on_backup(*taken);
  record();
}

}  // namespace kahuna::node
