#include "kahuna/node/clock/oracle.h"

#include "runtime/probe.h"

namespace kahuna::node {

void Oracle::issue(Timestamp above, Done done) {
  waiting_.push_back({above, std::move(done)});
  if (reading_ < kReadsMax) read();
}

void Oracle::read() {
  ++reading_;
  auto asked = std::make_shared<std::vector<Question>>(std::exchange(waiting_, {}));
  if (MUTANT(issue_not_confirmed) && revision_.value() >= 0) return take_confirmed(*asked);
  auto accepted = partitions_.read(
      {.partition = kMetaPartition,
       .query = {.kind = partition::CommandKind::kGet, .key = std::string(kTimelineKey)}},
      {.done = [this, asked](Result<ReadAnswer> found) { on_read(found, *asked); }});
  if (!accepted) on_read(fail(std::move(accepted.error())), *asked);
}

void Oracle::on_read(const Result<ReadAnswer>& found, std::vector<Question>& asked) {
  if (found) {
    const auto& record = found->record;
    const Revision revision = record ? record->revision : Revision();
    // C2. Nothing was issued yet when there is no record. An earlier one than this node's own is what a read saw
    // that was on its way meanwhile.
    // Perhaps its own, which it is not told of yet.
    if (recording_ && revision > revision_) {
      --reading_;
      waiting_.insert(waiting_.end(), std::make_move_iterator(asked.begin()),
                      std::make_move_iterator(asked.end()));
      return;
    }
    if (revision > revision_ || !record) {
      SOMETIMES(timeline_has_another_leader);
      timeline_.begin(record ? read_timestamp(record->value) : Timestamp(), host_.clock->now());
      revision_ = revision;
    }
    return take_confirmed(asked);
  }
  --reading_;
  fail_all(asked, found.error());
  if (!waiting_.empty() && reading_ < kReadsMax) read();
}

void Oracle::take_confirmed(std::vector<Question>& asked) {
  --reading_;
  for (Question& question : asked) confirmed_.push_back(std::move(question));
  asked.clear();
  answer(wall_());
  if (!waiting_.empty() && reading_ < kReadsMax) read();
}

void Oracle::answer(WallTime wall) {
  std::vector<Question> questions;
  questions.swap(confirmed_);
  for (Question& question : questions) {
    const auto issued = timeline_.issue(host_.clock->now(), wall, question.above);
    if (issued)
      question.done(*issued);
    else
      confirmed_.push_back(std::move(question));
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
  if (MUTANT(hand_over_keeps_the_window)) return std::nullopt;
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
  const auto made_for = is_short ? std::optional(wall) : std::nullopt;
  partition::Command command = window_command(end);
  if (!MUTANT(window_without_condition)) command.conditions.if_revision = revision_;
  auto accepted = meta_.propose(std::move(command), [this, end, made_for](auto reply) {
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
    return fail_all(confirmed_, {ErrorCode::kUnavailable, "another node issues timestamps by now"});
  }
  revision_ = reply->revision;
  if (!is_void) timeline_.recorded(end);
  answer(wall.value_or(wall_()));
}

void Oracle::fail_all(std::vector<Question>& questions, const Error& error) {
  std::vector<Question> failed;
  failed.swap(questions);
  for (Question& question : failed) question.done(fail(error));
}

}  // namespace kahuna::node
