#include "kahuna/backup/prune.h"

#include <fmt/format.h>

#include <algorithm>

namespace kahuna::backup {
namespace {

// The oldest chains go first, since a bucket's locks end for them first.
constexpr size_t kRefusedChainsMax = 32;

Result<Catalog> read_own(const PruneOptions& options, const Catalog& known) {
  ASSIGN_OR_RETURN(Catalog catalog, list_catalog(options.directory, options.access));
  std::erase_if(catalog,
                [&](const Stored& each) { return each.summary.cluster != options.cluster; });
  const bool may_expire = !find_expired(catalog, options.retention, options.now).empty();
  for (Stored& each : catalog) {
    const auto found = std::ranges::lower_bound(known, each.id, {}, &Stored::id);
    if (found != known.end() && found->path == each.path) each = *found;
    if (may_expire) RETURN_IF_ERROR(load(each, options.access));
  }
  return catalog;
}

// False: it has noted a new flaw. A backup under another key cannot be verified, and passes.
Result<bool> verify_last_good(Catalog& catalog, const Access& access) {
  ASSIGN_OR_RETURN(const Catalog chain, chain_of(catalog, newest_restorable(catalog)->id));
  for (const Stored& each : chain) {
    const Result<Summary> read = read_archive(each.path, access);
    if (read || read.error().code == ErrorCode::kInvalid) continue;
    if (read.error().code == ErrorCode::kIo) return fail(read.error());
    std::ranges::find(catalog, each.path, &Stored::path)->flaw = read.error().text;
    return false;
  }
  return true;
}

Pruned remove_expired(const PruneOptions& options, const Catalog& catalog) {
  const auto storage = storage_of(options.directory, options.access);
  Pruned pruned;
  size_t expired = 0;
  std::vector<Error> refusals;
  for (const Catalog& chain : find_expired(catalog, options.retention, options.now)) {
    expired += chain.size();
    const bool is_bucket_down = is_in_s3(options.directory) && !refusals.empty() &&
                                refusals.back().code != ErrorCode::kDamaged;
    if (is_bucket_down || refusals.size() >= kRefusedChainsMax) continue;
    for (const Stored& each : chain) {
      if (const Result<> removed = storage->remove(each.path); !removed) {
        refusals.push_back(removed.error());
        break;
      }
      ++pruned.removed;
    }
  }
  if (!refusals.empty())
    pruned.warning = fmt::format("expired backups remain ({}): {}", expired - pruned.removed,
                                 refusals.front().text);
  return pruned;
}

std::string unread_warning(const Error& error) {
  return "expired backups may remain: " + error.text;
}

}  // namespace

Pruned prune(const PruneOptions& options, const Catalog& known) {
  Result<Catalog> catalog = read_own(options, known);
  if (!catalog) return {.warning = unread_warning(catalog.error())};
  const bool has_good = newest_restorable(*catalog) != nullptr;
  if (!has_good && !catalog->empty())
    return {.warning = "all backups remain, since none can be read; 'kahuna backup list' says why"};
  Pruned pruned = remove_expired(options, *catalog);
  if (is_in_s3(options.directory)) pruned.known = *std::move(catalog);
  return pruned;
}

Pruned make_room(PruneOptions options) {
  if (options.retention.seconds > 0) options.retention.count = 1;
  Result<Catalog> catalog = read_own(options, {});
  if (!catalog) return {.warning = unread_warning(catalog.error())};
  bool found_flaw = false;
  while (!find_expired(*catalog, options.retention, options.now).empty()) {
    const Result<bool> is_sound = verify_last_good(*catalog, options.access);
    if (!is_sound) return {.warning = unread_warning(is_sound.error())};
    if (*is_sound) break;
    found_flaw = true;
  }
  Pruned pruned = remove_expired(options, *catalog);
  pruned.found_flaw = found_flaw;
  return pruned;
}

}  // namespace kahuna::backup
