#include "kahuna/backup/catalog.h"

#include <sys/file.h>

#include <algorithm>
#include <ranges>
#include <set>

#include "kahuna/backup/place.h"

namespace kahuna::backup {

std::string path_of(const std::string& directory, const std::string& id) {
  return directory + "/" + id + ".backup";
}

bool is_directory(const std::string& path) {
  return storage_of(path)->is_directory(path);
}

Result<OpenFile> lock_directory(const std::string& directory) {
  if (is_in_s3(directory)) return OpenFile();
  RETURN_IF_ERROR(make_directories(directory));
  OpenFile file(std::fopen(directory.c_str(), "re"));
  if (!file) return system_failure("open " + directory);
  if (flock(fileno(file.get()), LOCK_EX | LOCK_NB) == 0) return file;
  if (errno != EWOULDBLOCK) return system_failure("lock " + directory);
  return fail(ErrorCode::kInUse, "another command writes to " + directory + "; wait for its end");
}

Result<Catalog> read_catalog(const std::string& directory, const Access& access) {
  ASSIGN_OR_RETURN(const auto names, storage_of(directory, access)->names(directory));
  Catalog catalog;
  for (const std::string& name : names) {
    if (!name.ends_with(".backup") || name.starts_with('.')) continue;
    const std::string path = directory + "/" + name;
    if (const Result<Summary> summary = read_summary(path, access))
      catalog.push_back({summary->id(), path, *summary});
    else if (is_in_s3(path) && summary.error().code == ErrorCode::kIo)
      return fail(summary.error());
    else
      catalog.push_back({name.substr(0, name.rfind('.')), path, {}, summary.error().text});
  }
  std::ranges::sort(catalog, {}, &Stored::id);
  return catalog;
}

Result<Catalog> chain_of(const Catalog& catalog, const std::string& id) {
  Catalog chain;
  std::string wanted = id;
  do {
    const auto found = std::ranges::find(catalog, wanted, &Stored::id);
    if (found == catalog.end() || chain.size() == catalog.size())
      return fail(ErrorCode::kNotFound,
                  "the directory has no backup '" + wanted +
                      (chain.empty() ? "'" : "', on which " + id + " builds"));
    if (!found->flaw.empty()) return fail(ErrorCode::kDamaged, found->flaw);
    chain.insert(chain.begin(), *found);
    wanted = found->summary.parent_id();
  } while (!wanted.empty());
  return chain;
}

void verify(Catalog& catalog, const Access& access) {
  for (Stored& each : catalog) {
    if (const auto read = read_archive(each.path, access); !read) each.flaw = read.error().text;
    if (const auto chain = chain_of(catalog, each.id); !chain) each.flaw = chain.error().text;
  }
}

// The newest go first, so an interruption leaves no backup without its parent.
Result<> remove_old(const std::string& directory, ClusterId cluster, size_t kept,
                    const Access& access) {
  ASSIGN_OR_RETURN(const Catalog catalog, read_catalog(directory, access));
  const auto storage = storage_of(directory, access);
  std::set<std::string> parents;
  for (const Stored& each : catalog | std::views::reverse) {
    if (each.summary.cluster != cluster) continue;
    if (kept == 0 && !parents.contains(each.id)) {
      RETURN_IF_ERROR(storage->remove(each.path));
      continue;
    }
    parents.insert(each.summary.parent_id());
    if (kept > 0 && chain_of(catalog, each.id)) --kept;
  }
  return {};
}

Result<Leftovers> sweep(const std::string& directory, bool removes) {
  return storage_of(directory)->sweep(directory, ".backup", removes);
}

}  // namespace kahuna::backup
