#include "kahuna/partition/indexes/caches.h"

#include <algorithm>
#include <array>

#include "kahuna/partition/format/held_keys.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/indexes/prefix_sizes.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

// The other replicas learn of one read of a key in each such period.
constexpr uint64_t kSharedReadMs = 1000;
constexpr size_t kSharedReadsMax = 8192;
constexpr size_t kCandidateMemoryMin = size_t{16} << 10, kOfferedNameBytesMax = size_t{128} << 10;
// Keys that the walk ranks for each wanted victim, and candidates that one offer looks at.
constexpr size_t kSamplesPerVictim = 4, kOfferStepsMax = 4 * kVictimsMax;
constexpr size_t kLargeKeyBytesMin = 4096, kLargestOffered = 4;
// Eviction waits so long for the sizes of new trees. The longest string is counted by then.
constexpr size_t kCountingRoundsMax = 8;

RecordWalk walk_for_caches(const Caches::Partition& partition) {
  const size_t records = FAULT_POINT(eviction_walk_is_slow) ? 3 : 8192;
  return {partition.engine, partition.heads, {records, size_t{4} << 20}};
}

}  // namespace

bool is_evictable(std::string_view position, const Head& head) {
  if (!head.alive || !is_user_key(position)) return false;
  const std::string_view name = name_in(position);
  return (head.fields.type == 0 || head.fields.type == kFlushableType) && head.fields.lease == 0 &&
         (!name.starts_with(kReservedPrefix) || split_database(name).database != 0);
}

uint64_t fingerprint_of(const Head& head) {
  const std::array<uint64_t, 3> fields{static_cast<uint64_t>(head.revision.value()),
                                       head.version.value(), head.fields.deadline.value()};
  return hash64(as_bytes({reinterpret_cast<const char*>(fields.data()), sizeof fields}));
}

bool Caches::Cache::covers(std::string_view position) const {
  return lies_below(name_in(position), bound);
}

bool Caches::Cache::may_take(std::string_view position, const Head& head) const {
  if (!is_evictable(position, head)) return false;
  if (is_held_ttl(static_cast<int64_t>(head.fields.deadline.value()))) return false;
  if (bound.empty() && !is_of_redis(head.fields, head.value)) return false;  // CCH2
  return std::ranges::all_of(nested, [&](const Cache* each) {
    if (each->policy == EvictionPolicy::kAllKeysLru || !each->covers(position)) return true;
    if (each->policy == EvictionPolicy::kNone) return false;
    return bool(head.fields.deadline);
  });
}

Caches::Caches(const std::vector<std::string>& bounds, const CacheQuery& query,
               std::shared_ptr<ReadTimes> read_times)
    : all_(bounds.size()), read_times_(std::move(read_times)) {
  CHECK_EQ(bounds.size(), query.prefixes.size());
  for (size_t i = 0; i < bounds.size(); ++i) {
    Cache& cache = all_[i];
    cache.bound = bounds[i];
    cache.policy = query.prefixes[i].policy;
    if (cache.policy == EvictionPolicy::kNone) continue;
    cache.largest.set_memory(kCandidateMemoryMin);
    evicting_.push_back(&cache);
    for (size_t other = 0; other < bounds.size(); ++other)
      if (lies_below(bounds[other], cache.bound)) cache.nested.push_back(&all_[other]);
  }
}

bool Caches::has_policies_of(const CacheQuery& query) const {
  return std::ranges::equal(all_, query.prefixes, {}, &Cache::policy, &CacheQuery::Prefix::policy);
}

void Caches::on_query(const CacheQuery& query) {
  now_ms_ = std::max(now_ms_, query.now_ms);
  for (Cache* cache : evicting_) {
    const size_t share =
        4 * read_times_->bytes_max() / evicting_.size() / std::max(query.partitions, 1U);
    cache->candidates.set_memory(
        FAULT_POINT(few_candidates_fit) ? 0 : std::max(share, kCandidateMemoryMin));
  }
}

bool Caches::covers(std::string_view position) const {
  return std::ranges::any_of(evicting_, [&](const Cache* each) { return each->covers(position); });
}

uint64_t Caches::rank_of_read(const Cache& cache, std::string_view position) const {
  if (cache.policy == EvictionPolicy::kVolatileTtl) return 0;
  return read_times_->find(hash64(as_bytes(position))) << kVersionBitsBelowMs;
}

bool Caches::update(Cache& cache, std::string_view position, const Head& head) {
  if (!cache.covers(position)) return false;
  cache.largest.erase(position);
  if (!cache.may_take(position, head)) {
    cache.candidates.erase(position);
    return false;
  }
  const uint64_t rank = cache.policy == EvictionPolicy::kVolatileTtl
                            ? head.fields.deadline.value()
                            : std::max(head.version.value(), rank_of_read(cache, position));
  Candidates::Key key{.rank = rank,
                      .fingerprint = fingerprint_of(head),
                      .bytes = counted_key_bytes(position) + head.value.size(),
                      .tree = tree_of(head.value)};
  cache.candidates.put(position, key);
  key.rank = key.tree ? 0 : ~key.bytes;
  if (key.tree || key.bytes >= kLargeKeyBytesMin) cache.largest.put(position, key);
  return true;
}

void Caches::on_write(std::string_view position, const Head& before, const Head& after) {
  if (!covers(position)) return;
  if (owner_bytes_of_page(position) > 0) return trees_.on_write(position, before, after);
  for (Cache* cache : evicting_) update(*cache, position, after);
}

void Caches::on_found(std::string_view position, const Head& head) {
  if (!covers(position)) return;
  if (owner_bytes_of_page(position) > 0) return trees_.on_found(position, head);
  for (Cache* cache : evicting_) update(*cache, position, head);
}

void Caches::on_read(std::string_view position, Timestamp version) {
  const auto ranks_by_use = [&](const Cache* each) {
    return each->policy != EvictionPolicy::kVolatileTtl && each->covers(position);
  };
  if (std::ranges::none_of(evicting_, ranks_by_use) || !is_user_key(position)) return;
  const KeyRead read{hash64(as_bytes(position)),
                     std::max(now_ms_, version.value() >> kVersionBitsBelowMs) + 1};
  if (read_times_->note(read) / kSharedReadMs < read.at_ms / kSharedReadMs &&
      reads_.size() < kSharedReadsMax)
    reads_.push_back(read);
}

std::vector<KeyRead> Caches::take_reads() {
  if (now_ms_ < reads_taken_ms_ + kSharedReadMs && reads_.size() < kSharedReadsMax / 2) return {};
  reads_taken_ms_ = now_ms_;
  return std::exchange(reads_, {});
}

Result<> Caches::refill(Cache& cache, const Partition& partition, size_t victims) {
  Candidates& candidates = cache.candidates;
  if (victims == 0 || !candidates.is_partial()) return {};
  // Most offered keys stay, so a partition with enough candidates samples only for those it lost.
  const size_t losses = candidates.losses();
  const size_t wanted = candidates.order().size() < victims ? victims : std::min(victims, losses);
  if (wanted == 0) return {};
  size_t samples = kSamplesPerVictim * wanted;
  const auto sample = [&](std::string_view position, const Head& head) {
    if (samples == 0) return false;
    samples -= update(cache, position, head) ? 1 : 0;
    return true;
  };
  const Descriptor& range = partition.descriptor;
  ASSIGN_OR_RETURN(std::string next,
                   walk_for_caches(partition).step(
                       {std::max(candidates.cursor(), range.start), range.end}, sample));
  candidates.walked_to(std::move(next));
  return {};
}

Result<> Caches::choose(Cache& cache, const Partition& partition, size_t victims, Offer& offer) {
  // Each partition has its own key time, so a deadline is compared as the time that is left.
  const uint64_t origin =
      cache.policy == EvictionPolicy::kVolatileTtl ? partition.key_time.value() : 0;
  const auto offered_rank = [origin](uint64_t rank) { return rank - std::min(rank, origin); };
  const Candidates::Order& order = cache.candidates.order();
  RecordWalk walk = walk_for_caches(partition);
  WalkBudget budget{kOfferStepsMax, kOfferedNameBytesMax};
  auto next = order.begin();
  while (next != order.end() && offer.victims.size() < victims &&
         budget.spend(next->first.second.size())) {
    const std::string_view position = next->first.second;
    const Candidates::Key key = next->second;
    if (const uint64_t read = rank_of_read(cache, position); read > key.rank) {
      cache.candidates.rerank(next, read);
      next = order.upper_bound({key.rank, position});
    } else if (partition.transactions.find(position)) {
      ++next;
      cache.candidates.leave_out(position);
    } else {
      std::optional<uint64_t> pages = 0;
      if (key.tree) {
        ASSIGN_OR_RETURN(pages, trees_.bytes_of(walk, position, *key.tree));
      }
      if (!pages) break;
      offer.victims.push_back(
          {std::string(position), key.fingerprint, offered_rank(key.rank), key.bytes + *pages});
      ++next;
    }
  }
  if (next != order.end()) offer.next_rank = offered_rank(next->second.rank);
  offer.has_more = next != order.end() || cache.candidates.is_partial();
  return {};
}

Result<> Caches::add_largest(Cache& cache, const Partition& partition, Offer& offer) {
  const Candidates::Order& order = cache.largest.order();
  RecordWalk walk = walk_for_caches(partition);
  const auto is_counting = [&] { return !order.empty() && order.begin()->second.rank == 0; };
  while (is_counting()) {
    const auto& [place, key] = *order.begin();
    ASSIGN_OR_RETURN(const auto pages, trees_.bytes_of(walk, place.second, key.tree.value_or(0)));
    if (!pages) break;
    cache.largest.rerank(order.begin(), ~(key.bytes + *pages));
  }
  cache.rounds_counting = is_counting() ? cache.rounds_counting + 1 : 0;
  if (is_counting() && cache.rounds_counting <= kCountingRoundsMax) {
    offer.next_rank = 0;
    offer.has_more = true;
  }
  const size_t victims_max = offer.victims.size() + kLargestOffered;
  for (const auto& [place, key] : order) {
    if (offer.victims.size() == victims_max) break;
    if (key.rank != 0 && !partition.transactions.find(place.second))
      offer.victims.push_back({std::string(place.second), key.fingerprint, UINT64_MAX, ~key.rank});
  }
  return {};
}

Result<std::vector<Offer>> Caches::offer(const Partition& partition, const CacheQuery& query) {
  constexpr uint64_t kUncountedTreeBytes = uint64_t{1} << 40;
  std::vector<Offer> offers(all_.size());
  RecordWalk walk = walk_for_caches(partition);
  RETURN_IF_ERROR(trees_.visit_dropped(walk, [&](std::string_view start, auto bytes) {
    for (size_t i = 0; i < all_.size(); ++i)
      if (all_[i].covers(start)) offers[i].dropped_bytes += bytes.value_or(kUncountedTreeBytes);
  }));
  for (size_t i = 0; i < all_.size(); ++i) {
    const size_t victims = std::min(query.prefixes[i].victims, kVictimsMax);
    RETURN_IF_ERROR(refill(all_[i], partition, victims));
    RETURN_IF_ERROR(choose(all_[i], partition, victims, offers[i]));
    if (victims > 0) RETURN_IF_ERROR(add_largest(all_[i], partition, offers[i]));
  }
  return offers;
}

}  // namespace kahuna::partition
