#include "kahuna/backup/catalog.h"

#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "kahuna/backup/place.h"

namespace kahuna::backup {

std::string path_of(const std::string& directory, const std::string& id) {
  return directory + "/" + id + ".backup";
}

bool is_directory(const std::string& path) {
  struct stat about = {};
  return path != "-" && stat(path.c_str(), &about) == 0 && S_ISDIR(about.st_mode);
}

Result<OpenFile> lock_directory(const std::string& directory) {
  RETURN_IF_ERROR(make_directories(directory));
  OpenFile file(std::fopen(directory.c_str(), "re"));
  if (!file) return system_failure("open " + directory);
  if (flock(fileno(file.get()), LOCK_EX | LOCK_NB) == 0) return file;
  if (errno != EWOULDBLOCK) return system_failure("lock " + directory);
  return fail(ErrorCode::kInUse, "another command writes to " + directory + "; wait for its end");
}

Result<Catalog> read_catalog(const std::string& directory) {
  ASSIGN_OR_RETURN(const auto names, names_in(directory));
  Catalog catalog;
  for (const std::string& name : names) {
    if (!name.ends_with(".backup") || name.starts_with('.')) continue;
    const std::string path = directory + "/" + name;
    if (const Result<Summary> summary = read_summary(path))
      catalog.push_back({summary->id(), path, *summary});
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

void verify(Catalog& catalog) {
  for (Stored& each : catalog) {
    if (const auto read = read_archive(each.path); !read) each.flaw = read.error().text;
    if (const auto chain = chain_of(catalog, each.id); !chain) each.flaw = chain.error().text;
  }
}

Result<Leftovers> sweep(const std::string& directory, bool removes) {
  ASSIGN_OR_RETURN(const auto names, names_in(directory));
  Leftovers found;
  for (const std::string& name : names) {
    const std::string path = directory + "/" + name;
    struct stat about = {};
    if (!name.ends_with(".backup.partial") || lstat(path.c_str(), &about) != 0) continue;
    if (removes && unlink(path.c_str()) != 0) return system_failure("remove " + path);
    found.names.push_back(name);
    found.bytes += static_cast<uint64_t>(about.st_size);
  }
  return found;
}

}  // namespace kahuna::backup
