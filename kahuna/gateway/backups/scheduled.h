// Takes the backups of the cluster's schedule (node/operations/backup_scheduler.h) on this node.
#pragma once

#include "kahuna/node/api/backup_schedule.h"

namespace kahuna::gateway::backups {

// `passphrase` is that of --backup-key-file, or empty.
node::TakeBackup take_scheduled(std::string passphrase);

}  // namespace kahuna::gateway::backups
