#include "kahuna/backup/retention.h"

#include <algorithm>

#include "kahuna/txn/timeline.h"

namespace kahuna::backup {
namespace {

// The backup's own index if it is full, or its parent is missing.
size_t parent_index(const Catalog& catalog, size_t child) {
  const Timestamp since = catalog[child].summary.since;
  if (!since) return !catalog[child].flaw.empty() && child > 0 ? child - 1 : child;
  const auto found = std::ranges::lower_bound(catalog, since, {},
                                              [](const Stored& each) { return each.summary.at; });
  const auto index = static_cast<size_t>(found - catalog.begin());
  return index < child && found->summary.at == since ? index : child;
}

std::vector<bool> whole_chains(const Catalog& catalog, bool trusts_withheld) {
  std::vector<bool> is_whole(catalog.size());
  for (size_t i = 0; i < catalog.size(); ++i)
    is_whole[i] = catalog[i].flaw.empty()
                      ? !catalog[i].summary.since || is_whole[parent_index(catalog, i)]
                      : trusts_withheld && catalog[i].is_withheld;
  return is_whole;
}

bool is_younger(const Stored& stored, uint64_t seconds, Timestamp now) {
  const uint64_t age_ms = txn::millis_of(now) - txn::millis_of(std::min(stored.summary.at, now));
  return age_ms / 1000 < seconds;
}

}  // namespace

const Stored* newest_restorable(const Catalog& catalog) {
  const std::vector<bool> is_whole = whole_chains(catalog, /*trusts_withheld=*/false);
  for (size_t i = catalog.size(); i-- > 0;)
    if (is_whole[i]) return &catalog[i];
  return nullptr;
}

Expired find_expired(const Catalog& catalog, Retention retention, Timestamp now) {
  const Stored* const last_good = newest_restorable(catalog);
  if (!last_good) return {};
  const std::vector<bool> counts = whole_chains(catalog, /*trusts_withheld=*/true);
  // Above 0: the backup stays, and so long a chain may end in it. This bounds a run of presumed parents.
  std::vector<size_t> needed(catalog.size());
  Expired expired;
  size_t oldest_ancestor = catalog.size();  // of the last list
  for (size_t i = catalog.size(); i-- > 0;) {
    const Stored& each = catalog[i];
    const size_t parent = parent_index(catalog, i);
    if (retention.count > 0 || is_younger(each, retention.seconds, now) || &each == last_good ||
        each.is_renamed || (needed[i] > 0 && each.flaw.empty()))
      needed[i] = kChainMax;
    if (retention.count > 0 && counts[i] && !each.is_renamed) --retention.count;
    if (needed[i] > 0) {
      needed[parent] = std::max(needed[parent], needed[i] - 1);
      continue;
    }
    if (i < oldest_ancestor) expired.emplace_back();
    expired.back().push_back(each);
    oldest_ancestor = std::min(oldest_ancestor, parent);
  }
  std::ranges::reverse(expired);
  return expired;
}

}  // namespace kahuna::backup
