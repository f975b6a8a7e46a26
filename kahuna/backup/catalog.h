// A directory of backups: one file ID.backup each, and no index that could go stale. All calls block.
#pragma once

#include "kahuna/backup/archive.h"

namespace kahuna::backup {

// A longer chain gets a new full backup.
inline constexpr size_t kChainMax = 100;

struct Stored {
  std::string id, path;
  // Before load(), and with a flaw, it may have only the time and the cluster from the file's name.
  Summary summary = {};
  std::string flaw = {};  // empty: none is known
  bool is_loaded = true;
  bool is_withheld = false;  // the flaw is no damage: S3 has archived the object, or forbids it
  bool is_renamed = false;   // the file's name is no id
};
using Catalog = std::vector<Stored>;  // the oldest first

std::string path_of(const std::string& directory, const std::string& id);
bool is_directory(const std::string& path);
// Makes the directory and locks it until the file is closed. S3 has no lock. kInUse: another command holds it.
Result<OpenFile> lock_directory(const std::string& directory);

// Lists the names, and loads only the renamed files.
Result<Catalog> list_catalog(const std::string& directory, const Access& access = {});
// Reads the summary once, or notes the flaw. Fails only if a whole bucket does.
Result<> load(Stored& stored, const Access& access);
// Loads all that chain_of() needs for this id.
Result<> load_chain(Catalog& catalog, std::string id, const Access& access);
// Lists and loads all.
Result<Catalog> read_catalog(const std::string& directory, const Access& access = {});
// From a full backup up to that one. kNotFound or kDamaged names the broken link.
Result<Catalog> chain_of(const Catalog& catalog, const std::string& id);
// Reads every byte, and notes the flaws, broken chains included.
void verify(Catalog& catalog, const Access& access = {});

// Finds the files of interrupted backups. The caller has locked the directory.
Result<Leftovers> sweep(const std::string& directory, bool removes);

}  // namespace kahuna::backup
