// The schedule of backups and the state of its runs, as two settings hold them (operations/settings.h).
#pragma once

#include <functional>
#include <string>

#include "runtime/error.h"
#include "runtime/fiber.h"
#include "runtime/host.h"

namespace kahuna::node {

class FrontendApi;

inline constexpr std::string_view kBackupScheduleSetting = "backup-schedule",
                                  kBackupStateSetting = "backup-state";

// Times are milliseconds since 1970, by the members' time of day; 0: never.
struct BackupSchedule {
  static constexpr uint64_t kAll = 1'000'000'000;  // as `kept`

  std::string target;  // a directory or s3://BUCKET/PREFIX; empty: there is no schedule
  uint64_t every_seconds = 0;
  uint64_t kept = 0;       // the newest so many backups stay, with those on which they build
  uint64_t chain_max = 0;  // a full backup follows a chain of this length
  uint64_t mib_per_second = 0;
  bool is_encrypted = false;
  int64_t set_ms = 0;
  // Above 0: backups stay so long. `kept` is kAll then.
  uint64_t kept_seconds = 0;
  bool is_paused = false;  // by a restore, until an operator resumes it
};

struct BackupState {
  std::string runner;  // the node that takes a backup now; empty: none
  uint64_t renewals = 0;
  // The last backup that has succeeded.
  std::string id, node, target;
  int64_t began_ms = 0;
  uint64_t bytes = 0;
  // The last attempt, if it has failed.
  std::string error, failed_node;
  int64_t failed_ms = 0;
  int64_t failed_set_ms = 0;  // `set_ms` of its schedule; 0 in a record from before 0.5.0
  std::string warning = {};   // of the last backup that has succeeded
};

// The state without the failure of an earlier schedule, or a warning that no longer applies.
BackupState state_under(const BackupSchedule& schedule, BackupState state);
// Since the last good backup to the target; before the first one, since the schedule was set.
int64_t backup_age_seconds(const BackupSchedule& schedule, const BackupState& state,
                           int64_t now_ms);

// JSON. An empty text holds the defaults.
std::string encode(const BackupSchedule& schedule);
std::string encode(const BackupState& state);
Result<BackupSchedule> decode_backup_schedule(std::string_view text);
Result<BackupState> decode_backup_state(std::string_view text);

struct TakenBackup {
  std::string id;
  uint64_t bytes = 0;
  std::string warning = {};  // why expired backups remain; empty: none do
};
// Takes one backup, and removes those that the schedule no longer keeps. Its fiber may be cancelled.
using TakeBackup = std::function<Result<TakenBackup>(Suspend s, Host& host, FrontendApi& service,
                                                     const BackupSchedule& schedule)>;

}  // namespace kahuna::node
