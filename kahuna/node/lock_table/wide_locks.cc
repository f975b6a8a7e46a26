#include "kahuna/node/lock_table/wide_locks.h"

#include <algorithm>
#include <ranges>

#include "kahuna/partition/format/prefix_ranges.h"
#include "runtime/check.h"
#include "runtime/hash.h"

namespace kahuna::node {

void PositionSet::add(std::string_view from, std::string_view to) {
  constexpr size_t kRangesMax = 64;  // the last one covers all further ones
  if (to.empty()) return hashes.push_back(hash64(as_bytes(from)));
  if (ranges.size() < kRangesMax) ranges.emplace_back(from, to);
  auto& [start, end] = ranges.back();
  if (from < start) start = from;
  if (to > end) end = to;
}

bool PositionSet::contains(std::string_view position, const LockTerms& request) const {
  return std::ranges::binary_search(hashes, hash64(as_bytes(position))) ||
         std::ranges::any_of(ranges, [&](const auto& range) {
           return partition::range_covers(range.first, range.second, position) &&
                  !is_spared(request, range.second);
         });
}

const WideLock* WideLocks::blocker_of(const LockTerms& request, std::string_view position) const {
  for (const auto& [owner, lock] : locks_)
    // A barrier is lost by any write that it covers.
    if (waits_for_wide_lock(request, lock.kind, lock.age) &&
        lock.positions.contains(position, lock.kind == LockKind::kBarrier ? LockTerms() : request))
      return &lock;
  return nullptr;
}

bool WideLocks::covers(std::string_view position) const {
  return std::ranges::any_of(
      locks_, [&](const auto& each) { return each.second.positions.contains(position); });
}

size_t WideLocks::barriers() const {
  return std::ranges::count_if(
      locks_, [](const auto& each) { return each.second.kind == LockKind::kBarrier; });
}

Time WideLocks::next_expiry() const {
  Time next = Time::max();
  for (const auto& [owner, lock] : locks_) next = std::min(next, lock.until);
  return next;
}

void WideLocks::hold(const LockOwner& owner, WideLock lock) {
  CHECK(is_wide(lock.kind));
  if (lock.kind == LockKind::kBarrier) {
    const size_t standing = barriers();
    if (standing >= kBarriersMax) return;
    if (standing == 0) barriers_until_ = Time::max();
    lock.until = std::min(lock.until, barriers_until_);  // WL1
  }
  locks_.insert_or_assign(owner, std::move(lock));
}

void WideLocks::shorten(const LockOwner& owner, Time until) {
  if (const auto found = locks_.find(owner); found != locks_.end())
    found->second.until = std::min(found->second.until, until);
}

void WideLocks::renew(const LockOwner& owner, Time now) {
  const auto found = locks_.find(owner);
  if (found == locks_.end()) return;
  WideLock& lock = found->second;
  lock.until = std::max(lock.until, std::min(now + lock.lasts, lock.renewed_until_max));
}

bool WideLocks::expire(Time now) {
  return std::erase_if(locks_, [now](const auto& each) { return each.second.until <= now; }) > 0;
}

}  // namespace kahuna::node
