// `kahuna backup schedule`.
#pragma once

#include "kahuna/cli/data/operator_client.h"
#include "kahuna/node/api/backup_schedule.h"

namespace kahuna::cli {

// The texts of the command line. An empty target shows the schedule, and "off" ends it.
struct ScheduleArguments {
  std::string target, every, keep, full_every;
  bool encrypts = false, ends_encryption = false;
  uint64_t mib_per_second = 0;
};

// None: the command only shows the schedule.
Result<std::optional<node::BackupSchedule>> read_schedule(const ScheduleArguments& arguments);
// Returns the exit status, which is 1 while the last attempt has failed.
int run_schedule(World& world, const ConnectOptions& connect,
                 std::optional<node::BackupSchedule> schedule, bool ends_encryption);
// The same for the schedule that a restore has paused.
int resume_schedule(World& world, const ConnectOptions& connect);

}  // namespace kahuna::cli
