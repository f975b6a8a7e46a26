// A directory of backups: one file ID.backup each, and no index that could go stale. All calls block.
#pragma once

#include "kahuna/backup/archive.h"

namespace kahuna::backup {

struct Stored {
  std::string id, path;
  Summary summary = {};
  std::string flaw = {};  // empty: none is known
};
using Catalog = std::vector<Stored>;  // the oldest first

std::string path_of(const std::string& directory, const std::string& id);
bool is_directory(const std::string& path);
// Makes the directory and locks it until the file is closed. S3 has no lock. kInUse: another command holds it.
Result<OpenFile> lock_directory(const std::string& directory);

// Reads the summaries only.
Result<Catalog> read_catalog(const std::string& directory, const Access& access = {});
// From a full backup up to that one. kNotFound or kDamaged names the broken link.
Result<Catalog> chain_of(const Catalog& catalog, const std::string& id);
// Reads every byte, and notes the flaws, broken chains included.
void verify(Catalog& catalog, const Access& access = {});
// Removes the backups of that cluster, except for the newest `kept` and those on which these build.
Result<> remove_old(const std::string& directory, ClusterId cluster, size_t kept,
                    const Access& access);

// Finds the files of interrupted backups. The caller has locked the directory.
Result<Leftovers> sweep(const std::string& directory, bool removes);

}  // namespace kahuna::backup
