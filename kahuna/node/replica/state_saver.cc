#include "kahuna/node/replica/state_saver.h"

#include <algorithm>
#include <utility>

#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr size_t kSaveParts = 16;
// The loop serves no request while it collects a partition's entries, so a busy partition is saved in steps.
constexpr size_t kSaveStepEntries = 1024;
// Refused writes and a fault point add at most so many flushes to each regular one. Without a bound, the
// engine would do little but compact.
constexpr int64_t kExtraFlushes = 16;
// A batch or a flush counts as stalled after so long, even if no entry waits for it.
constexpr Duration kStoreTimeout = Duration::seconds(30);
constexpr Duration kFlushRetry = Duration::millis(100);
// Deleted values leave the disk only after a flush.
constexpr Duration kFullFlushInterval = Duration::seconds(5);

// A later save would merge no writes of a mass deletion, and each of its keys has five rows. The
// sizes differ, so that the saves of partitions with equal loads spread out.
size_t save_step_of(const Group& group) {
  constexpr size_t kMassRecords = 16, kEntriesMin = 128, kSizes = 16;
  const auto& changed = group.state.changed();
  if (changed.size() < kMassRecords || changed.back().alive) return kSaveStepEntries;
  return kEntriesMin + (group.id.value() % kSizes * kMassRecords);
}

}  // namespace

bool StateSaver::too_much_unsaved() const {
  return unsaved_entries_ >= options_.save_entries * options_.unsaved_factor ||
         unsaved_bytes_ >= options_.save_bytes * options_.unsaved_factor;
}

bool StateSaver::states_due() const {
  return !unsaved_.empty() &&
         (save_derived_ || unsaved_before_flush_ > 0 || unsaved_entries_ >= options_.save_entries ||
          unsaved_bytes_ >= options_.save_bytes || streams_.wants_save());
}

void StateSaver::await_batch() {
  if (!batch_ || batch_due_ <= host_.clock->now()) return;
  stalls_.end(DiskOperation::kStoreWrite, batch_due_);
  stalls_.begin(DiskOperation::kStoreWrite, batch_due_ = host_.clock->now());
}

void StateSaver::consider_save() {
  if (too_much_unsaved()) await_batch();
  if (!batch_ && (states_due() || !listener_.installs_due().empty() || !save_first_.empty()))
    save();
}

void StateSaver::save_first(Group& group) {
  if (std::ranges::find(save_first_, &group) == save_first_.end()) save_first_.push_back(&group);
  groups_.schedule();
}

void StateSaver::save() {
  CHECK(!batch_ && saving_.empty());
  batch_due_ = host_.clock->now() + (too_much_unsaved() ? Duration() : kStoreTimeout);
  stalls_.begin(DiskOperation::kStoreWrite, batch_due_);
  batch_ = std::make_shared<engine::WriteBatch>();
  for (Group* group : std::exchange(save_first_, {})) {
    if (group->install) continue;
    forget_unsaved(*group);
    group->state.collect(*batch_);
    saving_.push_back({group, static_cast<bool>(group->unsaved_split)});
  }
  if (saving_.empty() && states_due()) collect_states();
  flush_follows_ = flush_wanted_ && unsaved_before_flush_ == 0;
  collect_events();
  listener_.collect_installs(*batch_);
  write_batch();
}

void StateSaver::collect_events() {
  for (const Saving& each : saving_) events_.collect_rows(each.group->id, *batch_);
  // These replicas give up their states, so no replay could rebuild their events.
  for (const Group* group : listener_.installs_due())
    if (events_.waive_budget(group->id)) events_.collect_rows(group->id, *batch_);
  events_.collect_other_rows(*batch_);
}

// For a loop that is not busy, or that stops.
void StateSaver::flush_with_all_events() {
  for (const PartitionId id : events_.backlog())
    if (Group* group = groups_.find(id);
        !group->install && !std::exchange(group->unsaved.own_, true))
      unsaved_.push_back(group);
  for (const Group* group : unsaved_) events_.waive_budget(group->id);
  start_flush();
}

// Collects the groups that have waited longest, and only a part of the backlog, because the loop serves
// no request meanwhile.
void StateSaver::collect_states() {
  save_derived_ = false;
  const size_t entries =
      unsaved_entries_ - std::min(unsaved_entries_, options_.save_entries / kSaveParts);
  const size_t bytes = unsaved_bytes_ - std::min(unsaved_bytes_, options_.save_bytes / kSaveParts);
  do {
    Group& group = *unsaved_.front();
    forget_unsaved(group);
    group.state.collect(*batch_);
    saving_.push_back({&group});
  } while (!unsaved_.empty() && unsaved_entries_ > entries && unsaved_bytes_ > bytes);
  if (!unsaved_.empty()) SOMETIMES(states_are_saved_in_parts);
}

void StateSaver::forget_unsaved(Group& group) {
  if (!std::exchange(group.unsaved.own_, false)) return;
  const auto at = std::find(unsaved_.begin(), unsaved_.end(), &group);
  if (size_t(at - unsaved_.begin()) < unsaved_before_flush_) --unsaved_before_flush_;
  unsaved_.erase(at);
  unsaved_entries_ -= std::min(unsaved_entries_, group.state.unsaved_entries());
  unsaved_bytes_ -= std::min(unsaved_bytes_, group.state.unsaved_bytes());
}

void StateSaver::write_batch() {
  if (FAULT_POINT(engine_refuses_a_write))
    return on_saved(fail(ErrorCode::kOverloaded, "fault point"));
  engine_.start_write(batch_,
                      groups_.guard([this](Result<> result) { on_saved(std::move(result)); }));
}

void StateSaver::on_saved(Result<> result) {
  if (groups_.stopped()) return;
  stalls_.set_error(DiskOperation::kStoreWrite, result ? "" : result.error().text);
  if (!result) {
    if (result.error().code != ErrorCode::kOverloaded && result.error().code != ErrorCode::kNoSpace)
      return groups_.engine_failed(result.error());
    SOMETIMES(engine_refused_a_write);
    save_refused_ = true;
    // A flush without the refused batch makes room.
    bool retried = disk_.is_full(DiskWatch::Part::kEngine);
    if (!flushing_ && !retried && host_.clock->now() >= extra_flush_from_) flush_engine();
    return listener_.on_batch_refused();
  }
  batch_.reset();
  stalls_.end(DiskOperation::kStoreWrite, batch_due_);
  const std::vector<Saving> saved = std::exchange(saving_, {});
  for (const Saving& each : saved) each.group->state.saved();
  for (const Saving& each : saved) listener_.on_state_saved(*each.group, each.has_split);
  // A flush was requested during the last batch, so no later batch will start it.
  bool nothing_left = flush_wanted_ && unsaved_before_flush_ == 0;
  if (nothing_left && !flush_follows_) SOMETIMES(flush_asked_for_while_saving);
  if ((flush_follows_ || nothing_left) && !flushing_) flush_engine();
  listener_.on_batch_saved();
}

void StateSaver::consider_flush() {
  if (flushing_ || flush_wanted_ || disk_.is_full(DiskWatch::Part::kEngine)) return;
  bool unflushed =
      !unsaved_.empty() || batch_ || engine_.unflushed_bytes() > 0 || !events_.backlog().empty();
  if (unflushed_bytes_ >= options_.flush_bytes ||
      engine_.unflushed_bytes() >= options_.flush_bytes ||
      (unflushed && host_.clock->now() >= extra_flush_from_ && FAULT_POINT(engine_flushes_early))) {
    start_flush();
  } else if (unflushed && is_short_of_room_) {
    const Time due = host_.clock->now() + std::min(options_.flush_interval, kFullFlushInterval);
    if (due < flush_timer_.deadline())
      flush_timer_.start_at(due, [this] { flush_with_all_events(); });
  } else if (unflushed && !flush_timer_.is_pending()) {
    flush_timer_.start_after(options_.flush_interval, [this] { flush_with_all_events(); });
  }
}

void StateSaver::start_flush() {
  unsaved_before_flush_ = unsaved_.size();
  if (flush_wanted_) return;
  flush_timer_.cancel();
  flush_wanted_ = true;
  if (flushing_ || batch_) return;
  if (unsaved_before_flush_ == 0) return flush_engine();
  save();
}

void StateSaver::flush_soon() {
  if (flush_soon_timer_.is_pending()) return;
  flush_soon_timer_.start_after(options_.raft.election_timeout_min, [this] {
    if (!groups_.stopped()) start_flush();
  });
}

void StateSaver::flush_engine() {
  std::vector<Callback<void()>> waiters;
  if (!batch_) {
    flush_wanted_ = flush_follows_ = false;
    unflushed_bytes_ = unsaved_bytes_;
    waiters.swap(flush_waiters_);
  }
  flushing_ = true;
  stalls_.begin(DiskOperation::kStoreFlush, flush_due_ = host_.clock->now() + kStoreTimeout);
  extra_flush_from_ = host_.clock->now() + options_.flush_interval / kExtraFlushes;
  attempt_flush(std::move(waiters));
}

// A refused flush stays in progress, since snapshots, splits and the journal wait for its end.
void StateSaver::attempt_flush(std::vector<Callback<void()>> waiters) {
  engine_.flush(groups_.guard([this, waiters = std::move(waiters)](Result<> flushed) mutable {
    stalls_.set_error(DiskOperation::kStoreFlush, flushed ? "" : flushed.error().text);
    if (!flushed && flushed.error().code == ErrorCode::kOverloaded) {
      SOMETIMES(engine_refused_a_flush);
      flush_retry_timer_.start_after(kFlushRetry, [this, waiters = std::move(waiters)]() mutable {
        if (!groups_.stopped()) attempt_flush(std::move(waiters));
      });
      return;
    }
    on_flushed(std::move(flushed));
    if (groups_.stopped()) return;
    for (auto& waiter : waiters) waiter();
  }));
}

void StateSaver::on_flushed(Result<> flushed) {
  flushing_ = false;
  stalls_.end(DiskOperation::kStoreFlush, flush_due_);
  if (flushed) {
    disk_.found_room(DiskWatch::Part::kEngine);
  } else if (flushed.error().code == ErrorCode::kNoSpace) {
    disk_.found_full(DiskWatch::Part::kEngine, flushed.error().text);
  } else {
    return groups_.engine_failed(flushed.error());
  }
  listener_.on_flushed();
  if (groups_.stopped()) return;
  if (flush_wanted_ && !batch_) return unsaved_before_flush_ == 0 ? flush_engine() : save();
  // For the writes of the meantime, since an idle loop has no further turn.
  if (flushed) consider_flush();
}

// A flush frees segments of the journal.
void StateSaver::set_short_of_room(bool is_short) {
  if (!std::exchange(is_short_of_room_, is_short) && is_short) flush_soon();
}

void StateSaver::flush(Callback<void()> done) {
  flush_waiters_.push_back(std::move(done));
  flush_follows_ = false;  // the batch in progress may lack the latest entries
  flush_with_all_events();
}

void StateSaver::on_applied(Group& group) {
  if (!std::exchange(group.unsaved.own_, true)) unsaved_.push_back(&group);
  // Partitions under an even load get there together, and take turns.
  if (group.state.unsaved_entries() >= save_step_of(group) && save_first_.empty() && !states_due())
    save_first(group);
}

void StateSaver::on_listed(PartitionId id) {
  constexpr size_t kListedEntriesMax = 16;
  if (Group& group = *groups_.find(id); group.state.unsaved_entries() > kListedEntriesMax)
    save_first(group);
}

void StateSaver::save_derived(Group& group) {
  if (!std::exchange(group.unsaved.own_, true)) unsaved_.push_back(&group);
  save_derived_ = true;
  consider_save();
}

}  // namespace kahuna::node
