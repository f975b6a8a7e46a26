// Builds a new cluster from the surviving, stopped nodes of one that lost its majority. Blocks.
//
//   RCV1 each position comes from the replica with the latest descriptor and the latest log;
//   RCV2 an intent becomes a record if its anchor knows of the commit. All others are dropped;
//   RCV3 the survivors' directories are retired, so that they never make a majority with returning nodes.
#pragma once

#include "kahuna/backup/new_cluster.h"

namespace kahuna::backup {

struct Recovery {
  std::optional<Founded> founded;  // none: ranges are lost, and the caller has not accepted that
  std::vector<partition::PositionRange> lost;
  uint64_t committed_intents = 0, dropped_intents = 0, damaged_logs = 0;
};

Result<Recovery> recover(const std::vector<std::string>& survivors, const Target& target,
                         bool accepts_loss);

}  // namespace kahuna::backup
