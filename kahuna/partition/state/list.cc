#include "kahuna/partition/state/list.h"

#include <algorithm>
#include <optional>

#include "kahuna/engine/cached_reads.h"
#include "kahuna/keyspace/layout.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

constexpr size_t kListLimitMax = 1000;
// Searches of one page that end early, or with keys that do not exist at the listing's time.
constexpr size_t kShortSearchesMax = 8;
// Searches of one page at an old snapshot. Each may pass many dead names.
constexpr size_t kOldSearchesMax = 32;

// Adds up to `limit` keys from `page.next` on, and moves it behind them.
Result<> add_keys(Names& names, const ReadRecord& read, const ListRequest& request, size_t limit,
                  ListPage& page) {
  std::string from(std::max<std::string_view>(page.next, request.prefix));
  std::string to = keyspace::behind(std::string(request.prefix)), after_hidden;
  if (!request.prefix.starts_with(kNamedPrefix)) {
    if (from.starts_with(kNamedPrefix)) from = keyspace::behind(std::string(kNamedPrefix));
    if (from < kNamedPrefix && (to.empty() || to > kNamedPrefix)) to = after_hidden = kNamedPrefix;
  }
  page.next.clear();
  if (!to.empty() && from >= to) return {};
  ASSIGN_OR_RETURN(const Names::Found found,
                   names.find({name_bound(from), name_bound(to), request.at, limit}));
  page.next = found.next ? key_of(position_of_hash(0) + *found.next) : after_hidden;
  Result<> outcome;
  for (const Names::Key& key : found.keys) {
    auto seen = read(key);
    // After a miss the other reads go on, so that their fetches run together.
    if (!seen && outcome) outcome = fail(std::move(seen.error()));
    if (!outcome && !engine::CachedReads::has_missed()) break;
    if (outcome && seen->alive)
      page.items.push_back({key_of(key.position), false, seen->revision, seen->version});
  }
  return outcome;
}

// The folder that the key is in, seen from the prefix; none when it is in no folder.
std::optional<std::string> folder_of(std::string_view key, std::string_view prefix) {
  const size_t slash = key.find('/', prefix.size());
  if (slash == std::string_view::npos) return std::nullopt;
  return std::string(key.substr(0, slash + 1));
}

}  // namespace

std::string after(const ListItem& item) {
  std::string next = item.key;
  if (item.folder)
    next.back() = '/' + 1;
  else
    next.push_back('\0');
  return next;
}

Result<ListPage> list_keys(Names& names, const ReadRecord& read, const ListRequest& request) {
  if (request.limit < 1 || request.limit > kListLimitMax)
    return fail(ErrorCode::kInvalid, "the limit of a listing is 1 to 1000");
  ListPage page;
  page.next = std::string(request.from);
  const size_t searches_max = request.at < names.floor() ? kOldSearchesMax : SIZE_MAX;
  for (size_t searches = 0, short_searches = 0;
       page.items.size() < request.limit && searches < searches_max &&
       short_searches < kShortSearchesMax;
       ++searches) {
    // Folders are found one by one: the keys inside one are skipped.
    const size_t before = page.items.size();
    const size_t wanted = request.folders ? 1 : request.limit - before;
    RETURN_IF_ERROR(add_keys(names, read, request, wanted, page));
    if (page.items.size() < before + wanted) ++short_searches;
    if (request.folders && page.items.size() > before)
      if (auto folder = folder_of(page.items.back().key, request.prefix)) {
        page.items.back() = {.key = *std::move(folder), .folder = true};
        page.next = after(page.items.back());
      }
    if (page.next.empty()) break;
  }
  return page;
}

}  // namespace kahuna::partition
