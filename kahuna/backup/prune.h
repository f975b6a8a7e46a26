// Deletes the expired backups of one cluster (retention.h). Blocks. The caller has locked the directory.
// No refusal or interruption leaves a backup without its parent.
#pragma once

#include "kahuna/backup/retention.h"

namespace kahuna::backup {

struct PruneOptions {
  std::string directory;
  Access access;
  ClusterId cluster;
  Timestamp now;
  Retention retention;
};

struct Pruned {
  size_t removed = 0;
  std::string warning = {};  // why expired backups remain; empty: none do
  Catalog known = {};        // for the next prune(), since an object in S3 never changes
  bool found_flaw = false;   // by make_room()
};

// After a good backup. Reads no summary that is `known`, and none if the names show that all stay.
Pruned prune(const PruneOptions& options, const Catalog& known = {});
// For a full target. First verifies every byte of the chain that will be the last good one. A
// retention by age gives up its count.
Pruned make_room(PruneOptions options);

}  // namespace kahuna::backup
