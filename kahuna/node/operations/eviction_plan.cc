#include "kahuna/node/operations/eviction_plan.h"

#include <algorithm>
#include <set>

#include "kahuna/partition/indexes/prefix_sizes.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr uint32_t kVictimsMin = 16;
constexpr size_t kCachesPerRound = 16;  // bounds a page
constexpr uint64_t kOvershootBytesMin = uint64_t{1} << 20;
// The requests for victims need some rounds to grow.
constexpr uint64_t kRoundsBehindMax = 3;

// The offers of all partitions for one cache.
struct MergedOffers {
  struct Offered {
    const partition::Victim* victim;
    size_t page;
    uint64_t rank;
  };

  void add(const partition::Offer& offer, size_t page) {
    const uint64_t dropped = std::min(offer.bytes, offer.dropped_bytes);
    live_bytes += offer.bytes - dropped;
    dropped_bytes += dropped;
    next_rank = std::min(next_rank, offer.next_rank);
    has_more = has_more || offer.has_more;
    for (const partition::Victim& victim : offer.victims) {
      // A key that fills the quota alone goes first, or it would push out all others (CCH4).
      const uint64_t rank = victim.bytes >= quota->limit() ? 0 : victim.rank;
      if (rank != UINT64_MAX) offered.push_back({&victim, page, rank});
    }
  }

  Quota* quota = nullptr;
  size_t index = 0;
  uint64_t live_bytes = 0, dropped_bytes = 0, next_rank = UINT64_MAX;
  bool has_more = false;
  std::vector<Offered> offered = {};
  size_t most_taken = 0;  // from one partition
};

// The narrowest first.
std::vector<MergedOffers> merge_offers(Quotas& quotas,
                                       std::span<const partition::UsagePage> pages) {
  std::vector<MergedOffers> caches;
  size_t prefixes = 0;
  for (size_t i = 0; i < quotas.all.size(); ++i) {
    if (quotas.all[i].is_of_keyspace) continue;
    const size_t row = prefixes++;
    if (!quotas.all[i].evicts()) continue;
    MergedOffers cache{.quota = &quotas.all[i], .index = i};
    for (size_t page = 0; page < pages.size(); ++page)
      if (row < pages[page].offers.size()) cache.add(pages[page].offers[row], page);
    std::ranges::stable_sort(cache.offered, {}, &MergedOffers::Offered::rank);
    caches.push_back(std::move(cache));
  }
  std::ranges::stable_sort(caches, std::greater(),
                           [](const MergedOffers& each) { return each.quota->name.size(); });
  return caches;
}

EvictionPlanner::Plan take_victims(std::vector<MergedOffers>& caches) {
  EvictionPlanner::Plan plan;
  std::set<std::string_view> taken;
  for (MergedOffers& cache : caches) {
    for (const auto& [victim, page, rank] : cache.offered) {
      if (cache.live_bytes < cache.quota->limit()) break;
      if (rank > cache.next_rank) break;
      if (!taken.insert(victim->position).second) continue;
      std::vector<partition::Victim>& victims = plan.victims[{cache.index, page}];
      victims.push_back(*victim);
      cache.most_taken = std::max(cache.most_taken, victims.size());
      const std::string key = partition::key_of(victim->position);
      for (MergedOffers& each : caches)
        if (partition::lies_below(key, each.quota->name))
          each.live_bytes -= std::min(each.live_bytes, victim->bytes);
    }
  }
  return plan;
}

}  // namespace

partition::UsageQuery EvictionPlanner::counting_query(const Quotas& quotas, size_t partitions) {
  partition::UsageQuery query{.what = partition::UsageQuery::What::kPrefixes,
                              .caches = {.partitions = static_cast<uint32_t>(partitions)}};
  const bool has_caches = std::ranges::any_of(quotas.all, &Quota::evicts);
  for (const Quota& quota : quotas.all) {
    if (quota.is_of_keyspace) continue;
    query.prefixes.push_back(quota.name);
    if (has_caches) query.caches.prefixes.push_back({.policy = quota.policy});
  }
  return query;
}

partition::UsageQuery EvictionPlanner::next_query(const Quotas& quotas, size_t partitions,
                                                  uint64_t now_ms) {
  std::erase_if(caches_, [&](const auto& each) {
    const Quota* quota = quotas.of_prefix(each.first);
    return !quota || !quota->evicts();
  });
  partition::UsageQuery query = counting_query(quotas, partitions);
  query.caches.now_ms = now_ms;
  const size_t count = query.caches.prefixes.size();
  size_t requests = 0;
  for (size_t step = 0; step < count && requests < kCachesPerRound; ++step) {
    const size_t i = (first_ + step) % count;
    const auto found = caches_.find(query.prefixes[i]);
    if (found == caches_.end() || found->second.victims == 0) continue;
    query.caches.prefixes[i].victims = found->second.victims;
    if (++requests == kCachesPerRound) first_ = i + 1;
  }
  return query;
}

bool EvictionPlanner::is_behind(Progress& progress, uint64_t bytes, uint64_t limit,
                                bool is_complete) {
  if (is_complete) progress.least_bytes = std::max(limit, std::min(progress.least_bytes, bytes));
  const uint64_t growth = bytes - std::min(bytes, std::max(limit, progress.least_bytes));
  const bool has_grown = growth > std::max(limit / 8, kOvershootBytesMin);
  progress.rounds_behind = has_grown ? progress.rounds_behind + 1 : 0;
  return progress.rounds_behind >= kRoundsBehindMax ||
         (growth > 0 && FAULT_POINT(eviction_falls_behind));
}

EvictionPlanner::Plan EvictionPlanner::plan(Quotas& quotas,
                                            std::span<const partition::UsagePage> pages,
                                            bool is_complete) {
  std::vector<MergedOffers> caches = merge_offers(quotas, pages);
  Plan plan = take_victims(caches);
  for (const MergedOffers& cache : caches) {
    Quota& quota = *cache.quota;
    Progress& progress = caches_[quota.name];
    const bool is_over = cache.live_bytes >= quota.limit();
    const bool needs_more = is_over && cache.has_more;
    plan.needs_more = plan.needs_more || needs_more;
    const size_t victims = needs_more             ? 4 * std::max(progress.victims, kVictimsMin)
                           : cache.most_taken > 0 ? kVictimsMin + 2 * cache.most_taken
                                                  : 0;
    progress.victims = static_cast<uint32_t>(std::min<size_t>(victims, partition::kVictimsMax));
    if (is_complete) quota.is_full = is_over && !cache.has_more;
    quota.is_behind =
        is_behind(progress, cache.live_bytes + cache.dropped_bytes, quota.limit(), is_complete) &&
        !quota.is_full;
  }
  return plan;
}

}  // namespace kahuna::node
