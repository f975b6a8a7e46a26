#include "kahuna/partition/indexes/candidates.h"

#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

constexpr size_t kCandidateBytes = 208;  // two nodes, and the allocation of the position

}  // namespace

void Candidates::put(std::string_view position, const Key& key) {
  if (remove(position).value_or(key.rank) != key.rank) ++losses_;
  const size_t bytes = kCandidateBytes + position.size();
  while (!order_.empty() && bytes_ + bytes > bytes_max_) {
    SOMETIMES(candidates_for_eviction_overflow);
    is_partial_ = is_lap_partial_ = true;
    const auto [rank, highest] = order_.rbegin()->first;
    if (key.rank >= rank) return;
    remove(highest);
  }
  const std::string_view kept = ranks_.emplace(position, key.rank).first->first;
  order_.emplace_hint(order_.end(), std::pair(key.rank, kept), key);
  bytes_ += bytes;
}

std::optional<uint64_t> Candidates::remove(std::string_view position) {
  const auto found = ranks_.find(position);
  if (found == ranks_.end()) return std::nullopt;
  const uint64_t rank = found->second;
  bytes_ -= kCandidateBytes + position.size();
  order_.erase({rank, position});
  ranks_.erase(found);
  return rank;
}

void Candidates::erase(std::string_view position) {
  if (remove(position)) ++losses_;
}

void Candidates::leave_out(std::string_view position) {
  erase(position);
  is_partial_ = is_lap_partial_ = true;
}

void Candidates::rerank(Order::const_iterator key, uint64_t rank) {
  const std::string_view position = key->first.second;
  Key moved = key->second;
  ranks_.find(position)->second = moved.rank = rank;
  order_.erase(key);
  order_.emplace(std::pair(rank, position), moved);
  ++losses_;
}

void Candidates::walked_to(std::string next) {
  losses_ = 0;
  cursor_ = std::move(next);
  if (cursor_.empty()) is_partial_ = std::exchange(is_lap_partial_, false);
}

}  // namespace kahuna::partition
