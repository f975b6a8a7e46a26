#include "kahuna/cli/data/backup_schedule.h"

#include <algorithm>
#include <filesystem>

#include "kahuna/backup/take.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/data/keyspaces.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/console/names.h"
#include "kahuna/console/output.h"
#include "kahuna/placement/survey.h"

namespace kahuna::cli {
namespace {

constexpr int64_t kKeptMax = 2000, kUsualChain = 24;

// Sets the schedule's retention, and returns about how many backups it holds.
Result<int64_t> read_kept(const std::string& text, node::BackupSchedule& schedule) {
  schedule.kept = node::BackupSchedule::kAll;
  if (text == "all") return kKeptMax;
  uint64_t count = 0;
  if (std::ranges::all_of(text, [](unsigned char c) { return std::isdigit(c) != 0; })) {
    count = schedule.kept =
        static_cast<uint64_t>(read_bounded("--keep", text, kKeptMax).value_or(0));
  } else if (text.find_first_of("0123456789") != std::string::npos) {
    ASSIGN_OR_RETURN(const Duration time, read_duration("--keep", text));
    schedule.kept_seconds = static_cast<uint64_t>((time.millis() + 999) / 1000);
    count = (schedule.kept_seconds + schedule.every_seconds - 1) / schedule.every_seconds;
  }
  if (count >= 1 && count <= uint64_t{kKeptMax}) return static_cast<int64_t>(count);
  return fail(ErrorCode::kInvalid,
              "--keep is a number of backups from 1 to 2000, a time that holds so many, or 'all'");
}

std::string kept_text(const node::BackupSchedule& schedule) {
  if (schedule.kept_seconds > 0)
    return "backups stay for " +
           long_duration(Duration::seconds(static_cast<int64_t>(schedule.kept_seconds)));
  if (schedule.kept == node::BackupSchedule::kAll) return "all backups stay";
  return fmt::format("the newest {} stay", schedule.kept);
}

void warn_if_temporary(const std::string& target) {
  const std::string path = std::filesystem::path(target + "/").lexically_normal();
  for (const std::string_view root : {"/tmp/", "/var/tmp/", "/dev/shm/"})
    if (path.starts_with(root))
      console::print_error(
          "kahuna: warning: {} is temporary. The systemd unit has a private /tmp and /var/tmp, "
          "and empties them whenever the server stops; choose a lasting directory, or S3\n",
          root);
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
        "every {} to {}{}; {}; {} full\n",
        long_duration(Duration::seconds(static_cast<int64_t>(schedule.every_seconds))),
        console::listed(schedule.target), schedule.is_encrypted ? ", encrypted" : "",
        kept_text(schedule),
        schedule.chain_max == 1 ? "all are" : fmt::format("one in {} is", schedule.chain_max));
  if (schedule.is_paused)
    text += "the restore has paused it; 'kahuna backup schedule resume' starts it\n";
  if (!last.id.empty())
    text += fmt::format("last good backup: {}, {}, {}, by {}{}\n", last.id,
                        age_text(now_ms, last.began_ms), placement::bytes_text(last.bytes),
                        console::listed(last.node),
                        last.target == schedule.target ? "" : ", of an earlier schedule");
  if (schedule.target.empty()) return text;
  if (!last.error.empty())
    text += fmt::format("last attempt: failed {} on {}: {}\n", age_text(now_ms, last.failed_ms),
                        console::listed(last.failed_node), one_message(last.error));
  if (!last.warning.empty())
    text +=
        fmt::format("warning: {}; if the target deletes backups by its own rules, use --keep all\n",
                    one_message(last.warning));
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

// Returns whether the replaced schedule was encrypted. "off" remembers that for the same target.
Result<bool> store_schedule(OperatorClient& client, node::BackupSchedule& schedule,
                            const node::BackupState& last, bool ends_encryption) {
  const bool encrypts = schedule.is_encrypted;
  bool was_encrypted = false;
  RETURN_IF_ERROR(client.edit(node::kBackupScheduleSetting, [&](const std::string& its) {
    const auto before = node::decode_backup_schedule(its).value_or(node::BackupSchedule());
    was_encrypted = before.is_encrypted && (!before.target.empty() || schedule.target.empty() ||
                                            schedule.target == last.target);
    schedule.is_encrypted = encrypts || (was_encrypted && !ends_encryption);
    return encode(schedule);
  }));
  return was_encrypted;
}

Result<int> change_and_show(World& world, const ConnectOptions& connect,
                            std::optional<node::BackupSchedule> schedule, bool ends_encryption) {
  OperatorClient client(world, connect);
  ASSIGN_OR_RETURN(node::BackupState last, read_state(client));
  ASSIGN_OR_RETURN(const auto report, client.report("backups"));
  const auto now_ms = static_cast<int64_t>(whole_number(report.json["now_ms"]));
  if (schedule) {
    schedule->set_ms = now_ms;
    ASSIGN_OR_RETURN(const bool was_encrypted,
                     store_schedule(client, *schedule, last, ends_encryption));
    if (!connect.json) warn_if_temporary(schedule->target);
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
  last = node::state_under(*schedule, last);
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
  const bool sets =
      !arguments.target.empty() && arguments.target != "off" && arguments.target != "resume";
  const bool has_options = !(arguments.every + arguments.keep + arguments.full_every).empty() ||
                           arguments.encrypts || arguments.ends_encryption;
  if (arguments.encrypts && arguments.ends_encryption)
    return fail(ErrorCode::kInvalid, "give --encrypt or --no-encrypt, not both");
  if (sets && !arguments.every.empty() && arguments.keep.empty())
    return fail(ErrorCode::kInvalid,
                "--keep is missing; write 'backup schedule TARGET --every 1h --keep 7d'");
  if (sets ? arguments.every.empty() : has_options)
    return fail(ErrorCode::kInvalid,
                "write 'backup schedule TARGET --every 1h --keep 7d', 'backup schedule off', "
                "'backup schedule resume' or 'backup schedule'");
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
  node::BackupSchedule schedule{.target = arguments.target,
                                .every_seconds = static_cast<uint64_t>(every.millis() / 1000),
                                .mib_per_second = arguments.mib_per_second,
                                .is_encrypted = arguments.encrypts};
  ASSIGN_OR_RETURN(const int64_t kept, read_kept(arguments.keep, schedule));
  ASSIGN_OR_RETURN(int64_t chain,
                   read_bounded("--full-every", arguments.full_every, backup::kChainMax));
  if (chain == 0) chain = std::clamp<int64_t>(kept / 2, 1, kUsualChain);
  schedule.chain_max = static_cast<uint64_t>(chain);
  return schedule;
}

int resume_schedule(World& world, const ConnectOptions& connect) {
  const auto stored = OperatorClient(world, connect).read(node::kBackupScheduleSetting);
  const auto schedule = stored ? node::decode_backup_schedule(*stored) : fail(stored.error());
  if (!schedule) return failed(schedule.error(), connect);
  if (schedule->target.empty())
    return failed({ErrorCode::kInvalid,
                   "there is no schedule to resume; 'kahuna backup schedule TARGET --every 1h "
                   "--keep 7d' sets one"},
                  connect);
  node::BackupSchedule resumed = *schedule;
  resumed.is_paused = false;
  return run_schedule(world, connect, resumed, /*ends_encryption=*/false);
}

int run_schedule(World& world, const ConnectOptions& connect,
                 std::optional<node::BackupSchedule> schedule, bool ends_encryption) {
  const Result<int> status = change_and_show(world, connect, std::move(schedule), ends_encryption);
  return status ? *status : failed(status.error(), connect);
}

}  // namespace kahuna::cli
