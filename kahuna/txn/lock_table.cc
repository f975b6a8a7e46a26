#include "kahuna/txn/lock_table.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "runtime/probe.h"

namespace kahuna::txn {
namespace {

// Without an age: the youngest of all.
uint64_t rank(Timestamp age) {
  return age.value() - 1;
}

}  // namespace

void LockTable::expire(Time now) {
  if (MUTANT(locks_never_end)) return;
  std::erase_if(held_, [now](const Held& held) { return held.until <= now; });
}

bool LockTable::take(const LockRequest& request) {
  const auto blocks = [&](const Held& held) {
    return held.request.owner != request.owner && held.request.range.overlaps(request.range) &&
           (held.request.exclusive || request.exclusive);
  };
  const auto stays = [&](const Held& held) {
    const bool older = MUTANT(younger_take_from_older)
                           ? rank(held.request.age) > rank(request.age)
                           : rank(held.request.age) <= rank(request.age);
    return blocks(held) && (held.request.firm || request.firm || older);
  };
  if (std::any_of(held_.begin(), held_.end(), stays)) return false;
  if (std::erase_if(held_, blocks) > 0) SOMETIMES(lock_is_taken_from_a_younger_one);
  return true;
}

bool LockTable::lock(const LockRequest& request, Time now) {
  expire(now);
  if (!take(request)) return false;
  const Time until = now + request.lasts;
  const auto same = std::find_if(held_.begin(), held_.end(), [&](const Held& held) {
    return held.request.owner == request.owner && held.request.range.from == request.range.from &&
           held.request.range.to == request.range.to;
  });
  if (same == held_.end()) {
    held_.push_back({request, until});
    return true;
  }
  same->until = std::max(same->until, until);
  same->request.exclusive |= request.exclusive;
  return true;
}

LockOwner LockTable::blocker_of(const LockRequest& request) const {
  for (const Held& held : held_)
    if (held.request.owner != request.owner && held.request.range.overlaps(request.range) &&
        (held.request.exclusive || request.exclusive))
      return held.request.owner;
  return {};
}

bool LockTable::may_write(const LockRequest& request, Time now) {
  expire(now);
  return take(request);
}

void LockTable::wait(uint64_t number, LockRequest request, bool holds) {
  const auto order = [](const Waiting& waiting) {
    const uint64_t age = MUTANT(locks_in_order_of_arrival) ? 0 : rank(waiting.request.age);
    return std::tuple(age, waiting.number);
  };
  Waiting waiting{number, std::move(request), holds};
  const auto place =
      std::upper_bound(waiting_.begin(), waiting_.end(), waiting,
                       [&](const Waiting& a, const Waiting& b) { return order(a) < order(b); });
  waiting_.insert(place, std::move(waiting));
}

void LockTable::drop(uint64_t number) {
  std::erase_if(waiting_, [number](const Waiting& waiting) { return waiting.number == number; });
}

std::vector<uint64_t> LockTable::resolve(Time now) {
  expire(now);
  std::vector<uint64_t> granted;
  for (const Waiting& waiting : waiting_)
    if (waiting.holds ? lock(waiting.request, now) : take(waiting.request))
      granted.push_back(waiting.number);
  std::erase_if(waiting_, [&](const Waiting& waiting) {
    return std::find(granted.begin(), granted.end(), waiting.number) != granted.end();
  });
  return granted;
}

void LockTable::release(const LockOwner& owner) {
  std::erase_if(held_, [&](const Held& held) { return held.request.owner == owner; });
}

void LockTable::release(const LockOwner& owner, const LockRange& range) {
  std::erase_if(held_, [&](const Held& held) {
    return held.request.owner == owner && held.request.range.from == range.from &&
           held.request.range.to == range.to;
  });
}

void LockTable::release_if(const std::function<bool(const LockRequest&)>& is_gone) {
  std::erase_if(held_, [&](const Held& held) { return is_gone(held.request); });
}

void LockTable::renew(const LockOwner& owner, Time now) {
  for (Held& held : held_)
    if (held.request.owner == owner && !held.request.firm)
      held.until = std::max(held.until, now + held.request.lasts);
}

Time LockTable::next_end() const {
  Time next = Time::max();
  for (const Held& held : held_) next = std::min(next, held.until);
  return next;
}

}  // namespace kahuna::txn
