// Builds a new cluster from the surviving, stopped nodes of one that lost its majority. Blocks.
//
//   RCV1 the records are those of settlement.h. Lost ranges and partial transactions need the caller's consent;
//   RCV2 the survivors' directories are retired, so that they never make a majority with returning nodes.
#pragma once

#include "kahuna/backup/new_cluster.h"
#include "kahuna/backup/recovery/settlement.h"

namespace kahuna::backup {

struct RecoveryConsent {
  bool accepts_loss = false;  // of ranges
  CutReach reach = CutReach::kShort;
};

struct Recovery {
  std::optional<Founded> founded;  // none: a consent is missing
  std::vector<partition::PositionRange> lost;
  Settled settled;
  std::vector<std::string> lagging;  // directories that lack a part of a transaction
  uint64_t damaged_logs = 0;
};

Result<Recovery> recover(const std::vector<std::string>& directories, const Target& target,
                         RecoveryConsent consent);

}  // namespace kahuna::backup
