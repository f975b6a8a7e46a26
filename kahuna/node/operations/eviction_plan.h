// Chooses the keys to evict from the offers of the partitions, round after round. It sends nothing.
//
//   EVP1 a cache loses keys only while the bytes that are known to be live reach its quota. So a
//        partition that is silent or still counts causes too few evictions, and never too many;
//   EVP2 keys go by rank, and none passes a lower candidate that its partition has not offered yet;
//   EVP3 narrower quotas choose first, and a victim counts for all quotas that cover it;
//   EVP4 a cache is full only if it has no key left to evict;
//   EVP5 a cache is behind if it keeps growing beyond its quota. One that shrinks towards a lowered
//        quota is not.
#pragma once

#include <map>
#include <span>

#include "kahuna/node/api/quotas.h"
#include "kahuna/partition/state/usage.h"

namespace kahuna::node {

class EvictionPlanner {
 public:
  struct Plan {
    // By the index of their quota in Quotas::all, and that of their page.
    std::map<std::pair<size_t, size_t>, std::vector<partition::Victim>> victims;
    bool needs_more = false;  // another round should follow at once
  };

  // The query that counts the prefixes. It requests no victims.
  static partition::UsageQuery counting_query(const Quotas& quotas, size_t partitions);
  partition::UsageQuery next_query(const Quotas& quotas, size_t partitions, uint64_t now_ms);
  // `pages` answer next_query() for disjoint ranges. `is_complete`: they have counted all keys.
  // Sets the marks of the caches.
  Plan plan(Quotas& quotas, std::span<const partition::UsagePage> pages, bool is_complete);

 private:
  struct Progress {
    uint32_t victims = 0;               // to request of each partition
    uint64_t least_bytes = UINT64_MAX;  // of all rounds, but not below the quota
    uint64_t rounds_behind = 0;
  };
  static bool is_behind(Progress& progress, uint64_t bytes, uint64_t limit, bool is_complete);

  std::map<std::string, Progress> caches_;
  size_t first_ = 0;  // many caches take turns, from this prefix on
};

}  // namespace kahuna::node
