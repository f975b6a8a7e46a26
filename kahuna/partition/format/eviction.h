// The values that partitions and the monitor of quotas exchange to evict keys. A cache is a quota
// with a policy.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace kahuna::partition {

// The numbers travel between versions. The volatile policies take only keys with a time to live.
enum class EvictionPolicy : uint8_t { kNone, kAllKeysLru, kVolatileLru, kVolatileTtl };

// Of one offer, and of one command.
inline constexpr uint32_t kVictimsMax = 1024;

struct Victim {
  std::string position;
  uint64_t fingerprint = 0;  // of its record, so that a later write saves the key
  uint64_t rank = 0;         // the lowest goes first; comparable between partitions
  uint64_t bytes = 0;        // with its pages
};

struct KeyRead {
  uint64_t hash = 0, at_ms = 0;  // of its position; on the timeline
};

// The part of a usage query that concerns caches.
struct CacheQuery {
  struct Prefix {
    EvictionPolicy policy = EvictionPolicy::kNone;
    uint32_t victims = 0;  // to offer
  };
  std::vector<Prefix> prefixes = {};  // one for each quota; empty: none is a cache
  uint64_t now_ms = 0;                // on the timeline; 0: the query only counts
  uint32_t partitions = 1;            // of the cluster; they share the memory for candidates
};

// One partition's answer for one quota.
struct Offer {
  uint64_t bytes = 0;                // counted so far
  uint64_t dropped_bytes = 0;        // at least those of pages that await their removal
  std::vector<Victim> victims = {};  // by rank
  uint64_t next_rank = UINT64_MAX;   // no further candidate has a lower one
  bool has_more = false;             // further keys may be evictable
};

}  // namespace kahuna::partition
