#include "kahuna/cli/data/backup_schedule.h"

#include <algorithm>

#include "kahuna/backup/take.h"
#include "kahuna/cli/data/keyspaces.h"
#include "kahuna/cli/text.h"
#include "kahuna/cli/times.h"
#include "kahuna/console/names.h"
#include "kahuna/console/output.h"
#include "kahuna/placement/survey.h"

namespace kahuna::cli {
namespace {

constexpr int64_t kKeptMax = 2000, kUsualChain = 24;

// A count, or a time that becomes the count of backups in it.
Result<uint64_t> read_kept(const std::string& text, Duration every) {
  Result<int64_t> count = read_bounded("--keep", text, kKeptMax);
  if (!std::ranges::all_of(text, [](unsigned char c) { return std::isdigit(c) != 0; })) {
    ASSIGN_OR_RETURN(const Duration time, read_duration("--keep", text));
    count = (time.millis() + every.millis() - 1) / every.millis();
  }
  if (count && *count >= 1 && *count <= kKeptMax) return *count;
  return fail(ErrorCode::kInvalid,
              "--keep is a number of backups from 1 to 2000, or a time that holds so many");
}

std::string age_text(int64_t now_ms, int64_t then_ms) {
  return long_duration(Duration::seconds(std::max<int64_t>(now_ms - then_ms, 0) / 1000)) + " ago";
}

std::string schedule_text(const node::BackupSchedule& schedule, const node::BackupState& last,
                          int64_t now_ms) {
  std::string text =
      "there is no schedule; 'kahuna backup schedule TARGET --every 1h --keep 7d' sets one\n";
  if (!schedule.target.empty())
    text = fmt::format(
        "every {} to {}{}; the newest {} stay; {} full\n",
        long_duration(Duration::seconds(static_cast<int64_t>(schedule.every_seconds))),
        console::listed(schedule.target), schedule.is_encrypted ? ", encrypted" : "", schedule.kept,
        schedule.chain_max == 1 ? "all are" : fmt::format("one in {} is", schedule.chain_max));
  if (!last.id.empty())
    text += fmt::format("last good backup: {}, {}, {}, by {}{}\n", last.id,
                        age_text(now_ms, last.began_ms), placement::bytes_text(last.bytes),
                        console::listed(last.node),
                        last.target == schedule.target ? "" : ", of an earlier schedule");
  if (schedule.target.empty()) return text;
  if (!last.error.empty())
    text += fmt::format("last attempt: failed {} on {}: {}\n", age_text(now_ms, last.failed_ms),
                        console::listed(last.failed_node), one_message(last.error));
  if (!last.runner.empty())
    text += fmt::format("{} takes a backup now\n", console::listed(last.runner));
  return text;
}

Result<node::BackupState> read_state(OperatorClient& client) {
  ASSIGN_OR_RETURN(const std::string text, client.read(node::kBackupStateSetting));
  return node::decode_backup_state(text);
}

// A wrong bucket or a missing key shows within seconds, and the operator should hear of it now.
Result<node::BackupState> await_first_attempt(OperatorClient& client,
                                              const node::BackupState& before) {
  constexpr int kPollsMax = 25;
  for (int poll = 1;; ++poll) {
    client.sleep(Duration::millis(200));
    ASSIGN_OR_RETURN(node::BackupState state, read_state(client));
    if (state.id != before.id || state.failed_ms != before.failed_ms || poll == kPollsMax)
      return state;
  }
}

Result<int> change_and_show(World& world, const ConnectOptions& connect,
                            std::optional<node::BackupSchedule> schedule) {
  OperatorClient client(world, connect);
  ASSIGN_OR_RETURN(node::BackupState last, read_state(client));
  ASSIGN_OR_RETURN(const auto report, client.report("backups"));
  const auto now_ms = static_cast<int64_t>(whole_number(report.json["now_ms"]));
  if (schedule) {
    schedule->set_ms = now_ms;
    bool was_encrypted = false;
    RETURN_IF_ERROR(client.edit(node::kBackupScheduleSetting, [&](const std::string& its) {
      was_encrypted = node::decode_backup_schedule(its).value_or(*schedule).is_encrypted;
      return encode(*schedule);
    }));
    // A backup without the key does not count for the schedule, so the next one is due now.
    if (schedule->is_encrypted && !was_encrypted && last.target == schedule->target) {
      last.target.clear();
      last.runner.clear();
      RETURN_IF_ERROR(
          client.edit(node::kBackupStateSetting, [&](const std::string&) { return encode(last); }));
    }
    if (!schedule->target.empty() && (last.target != schedule->target || !last.error.empty())) {
      ASSIGN_OR_RETURN(last, await_first_attempt(client, last));
    }
  } else {
    ASSIGN_OR_RETURN(const std::string text, client.read(node::kBackupScheduleSetting));
    ASSIGN_OR_RETURN(schedule, node::decode_backup_schedule(text));
  }
  if (connect.json)
    print_json(Object()
                   .raw("schedule", encode(*schedule))
                   .raw("last", encode(last))
                   .number("now_ms", now_ms));
  else
    console::write(schedule_text(*schedule, last, now_ms));
  return last.error.empty() || schedule->target.empty() ? kSuccess : kNegative;
}

}  // namespace

Result<std::optional<node::BackupSchedule>> read_schedule(const ScheduleArguments& arguments) {
  const bool sets = !arguments.target.empty() && arguments.target != "off";
  const bool has_options =
      !(arguments.every + arguments.keep + arguments.full_every).empty() || arguments.encrypts;
  if (sets ? arguments.every.empty() || arguments.keep.empty() : has_options)
    return fail(ErrorCode::kInvalid,
                "write 'backup schedule TARGET --every 1h --keep 7d', 'backup schedule off' or "
                "'backup schedule'");
  if (!sets) return arguments.target.empty() ? std::nullopt : std::optional(node::BackupSchedule());
  RETURN_IF_ERROR(backup::check_place(arguments.target));
  if (backup::is_in_s3(arguments.target)
          ? !backup::storage_of(arguments.target)->is_directory(arguments.target)
          : !arguments.target.starts_with('/'))
    return fail(ErrorCode::kInvalid,
                "the nodes write the backups, so TARGET is s3://BUCKET/PREFIX or an absolute path "
                "on their machines");
  if (std::isdigit(static_cast<uint8_t>(arguments.every.back())) != 0)
    return fail(ErrorCode::kInvalid, "--every needs a unit, as in 30m, 1h or 1d");
  ASSIGN_OR_RETURN(const Duration every, read_duration("--every", arguments.every));
  if (every < Duration::seconds(1) || every > Duration::seconds(366 * 86'400))
    return fail(ErrorCode::kInvalid, "--every must be 1s to 366d");
  ASSIGN_OR_RETURN(const uint64_t kept, read_kept(arguments.keep, every));
  ASSIGN_OR_RETURN(int64_t chain,
                   read_bounded("--full-every", arguments.full_every, backup::kChainMax));
  if (chain == 0) chain = std::clamp<int64_t>(static_cast<int64_t>(kept) / 2, 1, kUsualChain);
  return node::BackupSchedule{arguments.target,
                              static_cast<uint64_t>(every.millis() / 1000),
                              kept,
                              static_cast<uint64_t>(chain),
                              arguments.mib_per_second,
                              arguments.encrypts};
}

int run_schedule(World& world, const ConnectOptions& connect,
                 std::optional<node::BackupSchedule> schedule) {
  const Result<int> status = change_and_show(world, connect, std::move(schedule));
  return status ? *status : failed(status.error(), connect);
}

}  // namespace kahuna::cli
