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

bool LockTable::take(const LockRequest& wish) {
  const auto blocks = [&](const Held& held) {
    return held.wish.owner != wish.owner && held.wish.range.overlaps(wish.range) &&
           (held.wish.exclusive || wish.exclusive);
  };
  const auto stays = [&](const Held& held) {
    const bool older = MUTANT(younger_take_from_older) ? rank(held.wish.age) > rank(wish.age)
                                                       : rank(held.wish.age) <= rank(wish.age);
    return blocks(held) && (held.wish.firm || wish.firm || older);
  };
  if (std::any_of(held_.begin(), held_.end(), stays)) return false;
  if (std::erase_if(held_, blocks) > 0) SOMETIMES(lock_is_taken_from_a_younger_one);
  return true;
}

bool LockTable::lock(const LockRequest& wish, Time now) {
  expire(now);
  if (!take(wish)) return false;
  const Time until = now + wish.lasts;
  const auto same = std::find_if(held_.begin(), held_.end(), [&](const Held& held) {
    return held.wish.owner == wish.owner && held.wish.range.from == wish.range.from &&
           held.wish.range.to == wish.range.to;
  });
  if (same == held_.end()) {
    held_.push_back({wish, until});
    return true;
  }
  same->until = std::max(same->until, until);
  same->wish.exclusive |= wish.exclusive;
  return true;
}

LockOwner LockTable::blocker_of(const LockRequest& wish) const {
  for (const Held& held : held_)
    if (held.wish.owner != wish.owner && held.wish.range.overlaps(wish.range) &&
        (held.wish.exclusive || wish.exclusive))
      return held.wish.owner;
  return {};
}

bool LockTable::may_write(const LockRequest& wish, Time now) {
  expire(now);
  return take(wish);
}

void LockTable::wait(uint64_t number, LockRequest wish, bool holds) {
  const auto order = [](const Waiting& waiting) {
    const uint64_t age = MUTANT(locks_in_order_of_arrival) ? 0 : rank(waiting.wish.age);
    return std::tuple(age, waiting.number);
  };
  Waiting waiting{number, std::move(wish), holds};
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
    if (waiting.holds ? lock(waiting.wish, now) : take(waiting.wish))
      granted.push_back(waiting.number);
  std::erase_if(waiting_, [&](const Waiting& waiting) {
    return std::find(granted.begin(), granted.end(), waiting.number) != granted.end();
  });
  return granted;
}

void LockTable::release(const LockOwner& owner) {
  std::erase_if(held_, [&](const Held& held) { return held.wish.owner == owner; });
}

void LockTable::release(const LockOwner& owner, const LockRange& range) {
  std::erase_if(held_, [&](const Held& held) {
    return held.wish.owner == owner && held.wish.range.from == range.from &&
           held.wish.range.to == range.to;
  });
}

void LockTable::release_if(const std::function<bool(const LockRequest&)>& is_gone) {
  std::erase_if(held_, [&](const Held& held) { return is_gone(held.wish); });
}

void LockTable::renew(const LockOwner& owner, Time now) {
  for (Held& held : held_)
    if (held.wish.owner == owner && !held.wish.firm)
      held.until = std::max(held.until, now + held.wish.lasts);
}

Time LockTable::next_end() const {
  Time next = Time::max();
  for (const Held& held : held_) next = std::min(next, held.until);
  return next;
}

}  // namespace kahuna::txn
