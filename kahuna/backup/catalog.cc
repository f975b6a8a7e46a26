#include "kahuna/backup/catalog.h"

#include <sys/file.h>

#include <algorithm>
#include <tuple>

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
  return fail(ErrorCode::kInUse,
              "another command writes to " + directory + "; wait until it finishes");
}

Result<Catalog> list_catalog(const std::string& directory, const Access& access) {
  ASSIGN_OR_RETURN(const auto names, storage_of(directory, access)->names(directory));
  Catalog catalog;
  for (const std::string& name : names) {
    if (!name.ends_with(".backup") || name.starts_with('.')) continue;
    const std::string id = name.substr(0, name.rfind('.'));
    const std::optional<Summary> named = parse_id(id);
    catalog.push_back({.id = id,
                       .path = path_of(directory, id),
                       .summary = named.value_or(Summary()),
                       .is_loaded = false,
                       .is_renamed = !named});
    if (!named) RETURN_IF_ERROR(load(catalog.back(), access));
  }
  std::ranges::sort(catalog, {}, [](const Stored& each) {
    return std::tie(each.summary.at, each.id, each.is_renamed, each.path);
  });
  return catalog;
}

Result<> load(Stored& stored, const Access& access) {
  if (stored.is_loaded) return {};
  const bool is_object = is_in_s3(stored.path);
  const Result<Summary> summary = [&]() -> Result<Summary> {
    if (!is_object) return read_summary(stored.path, access);
    // A sound object costs one request.
    const auto last = read_last_summary(stored.path, access);
    if (last) return *last ? **last : read_summary(stored.path, access);
    stored.is_withheld = last.error().code == ErrorCode::kDamaged;
    return fail(last.error());
  }();
  if (!summary) {
    using enum ErrorCode;
    const ErrorCode code = summary.error().code;
    if (is_object && code != kDamaged && code != kVersion && code != kNotFound)
      return fail(summary.error());
    stored.flaw = summary.error().text;
  } else if (stored.is_renamed || summary->id() == stored.id) {
    stored.id = summary->id();
    stored.summary = *summary;
  } else {
    stored.flaw = stored.path + " holds backup " + summary->id() + "; give it that name";
  }
  stored.is_loaded = true;
  return {};
}

Result<> load_chain(Catalog& catalog, std::string id, const Access& access) {
  for (size_t length = 0; length < catalog.size(); ++length) {
    const auto found = std::ranges::find(catalog, id, &Stored::id);
    if (found == catalog.end()) break;
    RETURN_IF_ERROR(load(*found, access));
    id = found->summary.parent_id();
  }
  return {};
}

Result<Catalog> read_catalog(const std::string& directory, const Access& access) {
  ASSIGN_OR_RETURN(Catalog catalog, list_catalog(directory, access));
  for (Stored& each : catalog) RETURN_IF_ERROR(load(each, access));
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

Result<Leftovers> sweep(const std::string& directory, bool removes) {
  return storage_of(directory)->sweep(directory, ".backup", removes);
}

}  // namespace kahuna::backup
