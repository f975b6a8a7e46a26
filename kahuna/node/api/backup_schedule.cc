#include "kahuna/node/api/backup_schedule.h"

#include <algorithm>

#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"

namespace kahuna::node {

BackupState state_under(const BackupSchedule& schedule, BackupState state) {
  const bool is_its_failure = state.failed_set_ms != 0 ? state.failed_set_ms == schedule.set_ms
                                                       : state.failed_ms > schedule.set_ms;
  if (!is_its_failure) {
    state.error.clear();
    state.failed_node.clear();
    state.failed_ms = state.failed_set_ms = 0;
  }
  const bool keeps_all = schedule.kept == BackupSchedule::kAll && schedule.kept_seconds == 0;
  if (keeps_all || state.target != schedule.target) state.warning.clear();
  return state;
}

int64_t backup_age_seconds(const BackupSchedule& schedule, const BackupState& state,
                           int64_t now_ms) {
  const int64_t since_ms = state.target == schedule.target ? state.began_ms : schedule.set_ms;
  return since_ms < now_ms ? (now_ms - std::max<int64_t>(since_ms, 0)) / 1000 : 0;
}

std::string encode(const BackupSchedule& schedule) {
  text::Object out;
  out.text("target", schedule.target).number("every_seconds", schedule.every_seconds);
  out.number("keep", schedule.kept).number("full_every", schedule.chain_max);
  out.number("mib_per_second", schedule.mib_per_second).truth("encrypted", schedule.is_encrypted);
  if (schedule.is_paused) out.truth("paused", true);
  return out.number("set_ms", schedule.set_ms).number("keep_seconds", schedule.kept_seconds).take();
}

std::string encode(const BackupState& state) {
  text::Object out;
  out.text("running_on", state.runner).number("renewals", state.renewals);
  out.text("id", state.id).text("node", state.node).text("target", state.target);
  out.number("began_ms", state.began_ms).number("bytes", state.bytes);
  out.text("error", state.error).text("failed_node", state.failed_node);
  out.number("failed_ms", state.failed_ms).number("failed_set_ms", state.failed_set_ms);
  return out.text("warning", state.warning).take();
}

Result<BackupSchedule> decode_backup_schedule(std::string_view text) {
  constexpr uint64_t kSecondsMax = uint64_t{366} * 24 * 60 * 60;
  ASSIGN_OR_RETURN(const text::Reader in, text::Reader::parse(text.empty() ? "{}" : text));
  BackupSchedule schedule{
      in.text("target"),         in.natural("every_seconds"),  in.natural("keep"),
      in.natural("full_every"),  in.natural("mib_per_second"), in.truth("encrypted"),
      in.long_integer("set_ms"), in.natural("keep_seconds"),   in.truth("paused")};
  if (!in.wrong().empty()) return fail(ErrorCode::kInvalid, in.wrong());
  if (!schedule.target.empty() &&
      (schedule.every_seconds == 0 || schedule.every_seconds > kSecondsMax || schedule.kept == 0))
    return fail(ErrorCode::kInvalid,
                "a schedule needs an interval of 1s to 366d, and keeps a backup");
  return schedule;
}

Result<BackupState> decode_backup_state(std::string_view text) {
  ASSIGN_OR_RETURN(const text::Reader in, text::Reader::parse(text.empty() ? "{}" : text));
  return BackupState{in.text("running_on"),
                     in.natural("renewals"),
                     in.text("id"),
                     in.text("node"),
                     in.text("target"),
                     in.long_integer("began_ms"),
                     in.natural("bytes"),
                     in.text("error"),
                     in.text("failed_node"),
                     in.long_integer("failed_ms"),
                     in.long_integer("failed_set_ms"),
                     in.text("warning")};
}

}  // namespace kahuna::node
