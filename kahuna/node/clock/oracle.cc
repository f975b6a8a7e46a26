#include "kahuna/node/clock/oracle.h"

#include "runtime/probe.h"

namespace kahuna::node {

void Oracle::issue(Timestamp above, const raft::Confirmation& confirmation, Done done) {
  // A confirmation holds for this request alone.
  if (confirmation.follower) {
    std::vector<Waiter> alone;
    alone.push_back({above, std::move(done)});
    return read(std::move(alone), confirmation);
  }
  waiting_.push_back({above, std::move(done)});
  if (reading_ < kReadsMax) read();
}

void Oracle::read(std::vector<Waiter> these, const raft::Confirmation& confirmation) {
  ++reading_;
  auto waiters = std::make_shared<std::vector<Waiter>>(std::move(these));
  auto accepted = partitions_.read(
      {.partition = kMetaPartition,
       .query = {.kind = partition::CommandKind::kGet, .key = std::string(kTimelineKey)},
       .confirmation = confirmation},
      {.done = [this, waiters](Result<ReadAnswer> found) { on_read(found, *waiters); }});
  if (!accepted) on_read(fail(std::move(accepted.error())), *waiters);
}

void Oracle::on_read(const Result<ReadAnswer>& found, std::vector<Waiter>& waiters) {
  if (found) {
    const auto& record = found->record;
    const Revision revision = record ? record->revision : Revision();
    // ORC2. Without a record, nothing was issued yet. A record older than this node's own comes from a read that
    // was in flight meanwhile. A newer one may be this node's own write, not yet acknowledged.
    if (recording_ && revision > revision_) {
      --reading_;
      waiting_.insert(waiting_.end(), std::make_move_iterator(waiters.begin()),
                      std::make_move_iterator(waiters.end()));
      return;
    }
    // ORC3. A former leader may read a window that a later entry has closed.
    if (revision > revision_ && !meta_.leads())
      return fail_read(waiters, {ErrorCode::kUnavailable, "another node now issues timestamps"});
    if (revision > revision_ || !record) {
      SOMETIMES(timeline_has_another_leader);
      const Timestamp recorded = record ? read_timestamp(record->value) : Timestamp();
      timeline_.begin(recorded, host_.clock->now());
      // Any timestamp of an earlier oracle may have gone to a new leader.
      note_election(recorded);
      revision_ = revision;
    }
    return take_confirmed(waiters);
  }
  fail_read(waiters, found.error());
}

void Oracle::fail_read(std::vector<Waiter>& waiters, const Error& error) {
  --reading_;
  fail_all(waiters, error);
  if (!waiting_.empty() && reading_ < kReadsMax) read();
}

void Oracle::take_confirmed(std::vector<Waiter>& waiters) {
  --reading_;
  for (Waiter& waiter : waiters) confirmed_.push_back(std::move(waiter));
  waiters.clear();
  if (!recording_ || !are_windows_late()) answer(wall_());
  if (!waiting_.empty() && reading_ < kReadsMax) read();
}

void Oracle::answer(WallTime wall) {
  std::vector<Waiter> questions;
  questions.swap(confirmed_);
  for (Waiter& waiter : questions) {
    const auto issued = timeline_.issue(host_.clock->now(), wall, waiter.above);
    if (issued)
      waiter.done(*issued);
    else
      confirmed_.push_back(std::move(waiter));
  }
  if (!confirmed_.empty() || timeline_.ends_soon()) record_window(wall);
}

partition::Command Oracle::window_command(Timestamp end) {
  partition::Command command;
  command.key = kTimelineKey;
  command.value = std::to_string(end.value());
  command.watermark = meta_.watermark();
  command.operation = ids_.next(meta_.watermark());
  return command;
}

// The write needs no condition: the applied window is this node's own, and every entry between the
// two is of its term.
std::optional<partition::Command> Oracle::close_window() {
  if (!recording_ && !timeline_.ends_after(wall_())) return std::nullopt;
  const auto record = meta_.read(kTimelineKey);
  if (!record || (*record ? (*record)->revision : Revision()) != revision_) return std::nullopt;
  SOMETIMES(timeline_window_is_closed);
  is_recording_void_ = recording_;
  return window_command(timeline_.close());
}

void Oracle::record_window(WallTime wall) {
  const bool is_short = is_handing_over_();
  if (recording_ || (is_short && confirmed_.empty())) return;
  if (is_short) SOMETIMES(timestamp_issued_during_a_hand_over);
  recording_ = true;
  const Timestamp end = is_short ? timeline_.least_end() : timeline_.next_end();
  const auto made_for = is_short || are_windows_late() ? std::optional(wall) : std::nullopt;
  partition::Command command = window_command(end);
  command.conditions.if_revision = revision_;
  const Time late_from = host_.clock->now() + Duration::millis(txn::Timeline::kWindowMillis);
  auto accepted = meta_.propose(std::move(command), [this, end, made_for, late_from](auto reply) {
    late_windows_ = reply && host_.clock->now() >= late_from ? late_windows_ + 1 : 0;
    on_recorded(end, made_for, std::move(reply));
  });
  if (!accepted) on_recorded(end, made_for, fail(std::move(accepted.error())));
}

void Oracle::on_recorded(Timestamp end, std::optional<WallTime> wall,
                         const Result<partition::Reply>& reply) {
  recording_ = false;
  const bool is_void = std::exchange(is_recording_void_, false);
  if (!waiting_.empty() && reading_ < kReadsMax) read();
  if (!reply) return fail_all(confirmed_, reply.error());
  if (reply->outcome != partition::Outcome::kDone) {
    SOMETIMES(timeline_window_of_another_leader);
    return fail_all(confirmed_, {ErrorCode::kUnavailable, "another node now issues timestamps"});
  }
  revision_ = reply->revision;
  if (!is_void) timeline_.recorded(end);
  answer(wall.value_or(wall_()));
}

void Oracle::fail_all(std::vector<Waiter>& questions, const Error& error) {
  std::vector<Waiter> failed;
  failed.swap(questions);
  for (Waiter& waiter : failed) waiter.done(fail(error));
}

}  // namespace kahuna::node
