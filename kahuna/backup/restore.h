// Makes a new cluster from backups, which it verifies as it reads them. Blocks.
#pragma once

#include "kahuna/backup/catalog.h"
#include "kahuna/backup/layers.h"
#include "kahuna/backup/new_cluster.h"

namespace kahuna::backup {

struct Source {
  std::string path;       // a directory, the file of a full backup, or "-" for standard input
  std::string id = {};    // only this backup and its ancestors count; empty: all
  Timestamp moment = {};  // 0: that of `time_ms`, or else the newest backup
  Access access = {};
  Timestamp now = kLatest;  // by this machine's clock
  // A cluster's decimal id or a prefix of it, as `backup list` prints it; empty: the only cluster.
  std::string cluster = {};
  // A time of day, in milliseconds since 1970. Its moment lies a little earlier. A backup between the two
  // has no later write either, and replaces the moment. So a backup's printed time names that backup.
  std::optional<int64_t> time_ms = {};
};

struct Chosen {
  Catalog chain;
  Timestamp moment = {};  // 0: that of the chain's last backup
};
// kInvalid: no backup covers the moment, or several clusters match. Other errors: chain_of().
// It never takes an older backup in place of a flawed one.
Result<Chosen> choose_chain(const Source& source);

// As NewCluster::add().
using AddRecords = std::function<Result<>(const partition::DumpPage&,
                                          const partition::DumpPage::Records&, PageTime)>;
// Passes on the records that count, and returns their moment. Errors: read_archive().
Result<Timestamp> read_chain(const Chosen& chosen, const Access& access, Layers layers,
                             const AddRecords& add);

// Both steps, into the directories of a NewCluster.
Result<Founded> restore(const Source& source, const Target& target);

}  // namespace kahuna::backup
