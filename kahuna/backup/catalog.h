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
// Makes the directory and locks it until the file is closed. kInUse: another command holds it.
Result<OpenFile> lock_directory(const std::string& directory);

// Reads the summaries only.
Result<Catalog> read_catalog(const std::string& directory);
// From a full backup up to that one. kNotFound or kDamaged names the broken link.
Result<Catalog> chain_of(const Catalog& catalog, const std::string& id);
// Reads every byte, and notes the flaws, broken chains included.
void verify(Catalog& catalog);

struct Leftovers {
  std::vector<std::string> names;
  uint64_t bytes = 0;
};
// Finds the files of interrupted backups. The caller has locked the directory.
Result<Leftovers> sweep(const std::string& directory, bool removes);

}  // namespace kahuna::backup
