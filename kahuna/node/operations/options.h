// The options of scheduled backups and of the dashboard.
#pragma once

#include "kahuna/node/api/backup_schedule.h"
#include "kahuna/node/api/options.h"

namespace kahuna::node {

struct OperationsOptions : virtual SharedOptions {
  // Empty: this node takes no scheduled backups.
  TakeBackup take_backup;
  std::function<void(const Result<TakenBackup>&)> on_backup;
  Duration history_interval;  // between the samples for the dashboard; zero: there are none
};

}  // namespace kahuna::node
