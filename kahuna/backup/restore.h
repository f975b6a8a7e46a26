// Makes a new cluster from backups, which it verifies as it reads them. Blocks.
#pragma once

#include "kahuna/backup/new_cluster.h"

namespace kahuna::backup {

struct Source {
  std::string path;     // a directory, the file of a full backup, or "-" for standard input
  std::string id = {};  // only this backup and its ancestors count; empty: all
  // 0: the newest backup. A time in the millisecond of a backup names that backup.
  Timestamp moment = {};
  Access access = {};
};

// kInvalid: no backup covers the moment. Other errors: read_archive(), chain_of(), NewCluster::begin().
Result<Founded> restore(const Source& source, const Target& target);

}  // namespace kahuna::backup
