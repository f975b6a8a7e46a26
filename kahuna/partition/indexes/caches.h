// Ranks a partition's keys for the quotas that evict, and offers the lowest. PrefixSizes owns it, so
// only the replica that is asked has one. It changes no replicated state.
//
//   CCH1 a cache takes a key only if its own policy and those of all narrower quotas on the key allow it;
//   CCH2 a cache of all of database 0 takes only keys that a flush of that database would delete;
//   CCH3 a key's last use is its version or its last read, whichever is later. A read costs no
//        reordering: the rank is corrected when the key would be offered;
//   CCH4 an offer ends with the largest keys, at the rank UINT64_MAX: one may exceed the quota alone.
#pragma once

#include <deque>
#include <memory>

#include "kahuna/partition/indexes/candidates.h"
#include "kahuna/partition/indexes/read_times.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/indexes/tree_sizes.h"

namespace kahuna::partition {

// A live key of a client, without a lease. No lock, sequence, keyspace or page is one.
bool is_evictable(std::string_view position, const Head& head);
// Each write of a key changes it.
uint64_t fingerprint_of(const Head& head);

class Caches {
 public:
  struct Partition {
    engine::Engine& engine;
    const HeadCache& heads;
    const Descriptor& descriptor;
    const Transactions& transactions;
    LogTime now, key_time = now;
  };

  // `bounds` are the query's prefixes, escaped as in positions.
  Caches(const std::vector<std::string>& bounds, const CacheQuery& query,
         std::shared_ptr<ReadTimes> read_times);
  bool has_policies_of(const CacheQuery& query) const;
  // Takes the query's time, and its share of the memory.
  void on_query(const CacheQuery& query);

  void on_write(std::string_view position, const Head& before, const Head& after);
  // The first walk shows each live record.
  void on_found(std::string_view position, const Head& head);
  // `version` is the partition's highest.
  void on_read(std::string_view position, Timestamp version);

  // One for each prefix, without `bytes`.
  Result<std::vector<Offer>> offer(const Partition& partition, const CacheQuery& query);
  // Recent reads, for the other replicas. Most calls return none, so that they cause few entries.
  std::vector<KeyRead> take_reads();

 private:
  struct Cache {
    std::string bound;
    EvictionPolicy policy = EvictionPolicy::kNone;
    std::vector<const Cache*> nested;  // with itself
    Candidates candidates;
    Candidates largest;  // ranked by the complement of their bytes; 0: the pages are uncounted
    size_t rounds_counting = 0;

    bool covers(std::string_view position) const;
    bool may_take(std::string_view position, const Head& head) const;
  };

  bool covers(std::string_view position) const;
  // The rank that the key's last read gives it; 0: none.
  uint64_t rank_of_read(const Cache& cache, std::string_view position) const;
  // False: the key is no candidate.
  bool update(Cache& cache, std::string_view position, const Head& head);
  Result<> refill(Cache& cache, const Partition& partition, size_t victims);
  Result<> choose(Cache& cache, const Partition& partition, size_t victims, Offer& offer);
  Result<> add_largest(Cache& cache, const Partition& partition, Offer& offer);

  std::deque<Cache> all_;
  std::vector<Cache*> evicting_;
  TreeSizes trees_;
  const std::shared_ptr<ReadTimes> read_times_;
  std::vector<KeyRead> reads_;
  uint64_t now_ms_ = 0, reads_taken_ms_ = 0;
};

}  // namespace kahuna::partition
