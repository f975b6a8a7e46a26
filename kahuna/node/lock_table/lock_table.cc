#include "kahuna/node/lock_table/lock_table.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/prefix_ranges.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

std::pair<uint64_t, uint64_t> place_of(const LockTerms& terms, uint64_t number) {
  return {terms.seniority().value(), number};
}

}  // namespace

template <class Visit>
void LockTable::for_overlapping(const std::string& from, const std::string& to, Visit visit) const {
  const auto reaches = [&](const std::string& start) {
    return to.empty() ? start <= from : start < to;
  };
  const std::string no_end;
  for (auto it = keys_.lower_bound(from); it != keys_.end() && reaches(it->first); ++it)
    visit(std::tie(it->first, no_end), it->second);
  for (auto it = ranges_.begin(); it != ranges_.end() && reaches(it->first.first); ++it)
    if (from < it->first.second) visit(std::tie(it->first.first, it->first.second), it->second);
  // A prefix range and its keys lie apart.
  if (partition::is_prefix_range(from))
    for (const auto& [position, queue] : keys_)
      if (partition::range_covers(from, to, position)) visit(std::tie(position, no_end), queue);
  if (!to.empty() || ranges_.empty()) return;
  for (auto it = ranges_.lower_bound({std::string(partition::kPrefixRangeMark), {}});
       it != ranges_.end() && partition::is_prefix_range(it->first.first); ++it)
    if (partition::range_covers(it->first.first, it->first.second, from))
      visit(std::tie(it->first.first, it->first.second), it->second);
}

LockTable::Queue& LockTable::queue_at(const Name& name) {
  return name.second.empty() ? keys_[name.first] : ranges_[name];
}

const LockTable::Queue& LockTable::queue_of(const Name& name) const {
  return name.second.empty() ? keys_.at(name.first) : ranges_.at(name);
}

bool LockTable::covers(const std::string& position) const {
  bool found = false;
  for_overlapping(position, {}, [&](auto, const Queue&) { found = true; });
  return found || wide_.covers(position);
}

bool LockTable::is_held_by(const LockOwner& owner, const std::string& position) const {
  const auto queue = keys_.find(position);
  return queue != keys_.end() && std::ranges::any_of(queue->second.held, [&](const Held& held) {
           return held.terms.owner == owner;
         });
}

std::vector<LockRange> LockTable::locks_of(const LockOwner& owner) const {
  std::vector<LockRange> locks;
  if (const auto names = owned_.find(owner); names != owned_.end())
    for (const Name& name : names->second)
      for (const Held& held : queue_of(name).held)
        if (held.terms.owner == owner) locks.push_back({name.first, name.second, held.exclusive});
  return locks;
}

bool LockTable::is_contended(const LockOwner& owner) const {
  const auto names = owned_.find(owner);
  return names != owned_.end() && std::ranges::any_of(names->second, [&](const Name& name) {
           const Queue& queue = queue_of(name);
           return !queue.waiting.empty() || std::ranges::any_of(queue.held, [&](const Held& held) {
             return held.terms.owner == owner && !held.terms.is_speculative;
           });
         });
}

Timestamp LockTable::rank_of(const LockRequest& write) const {
  const LockTerms& terms = write.terms;
  Timestamp rank;
  for (const LockRange& range : write.ranges)
    for_overlapping(range.from, range.to, [&](auto, const Queue& queue) {
      for (const Held& held : queue.held) {
        const LockTerms& lock = held.terms;
        if (lock.kind == LockKind::kFirm && lock.owner == terms.session) rank = kOldestAge;
        if (lock.is_turn && is_optimistic(terms) && (!rank || lock.age < rank) &&
            (lock.client == 0 || lock.client == terms.client))
          rank = lock.age;
      }
    });
  return rank;
}

std::vector<uint64_t> LockTable::speculative_waiters(const std::string& position,
                                                     bool turns) const {
  std::vector<uint64_t> numbers;
  if (const auto queue = keys_.find(position); queue != keys_.end())
    for (const auto& [place, exclusive] : queue->second.waiting)
      if (const LockTerms& terms = waiters_.at(place.second).request.terms;
          terms.is_speculative && terms.is_turn == turns)
        numbers.push_back(place.second);
  return numbers;
}

void LockTable::add_waits(std::vector<TransactionWait>& waits, Time now) const {
  for (const auto& [number, waiter] : waiters_) {
    const LockTerms& terms = waiter.request.terms;
    const Decision blocked = check(waiter.request, place_of(terms, number), now);
    if (blocked.age)
      waits.push_back({terms.age, blocked.kind == LockKind::kFirm ? kOldestAge : blocked.age});
  }
}

// --- deciding ---

LockTable::Decision LockTable::check(const LockRequest& request, Time now) const {
  return check(request, place_of(request.terms, UINT64_MAX), now);
}

LockTable::Decision LockTable::check(const LockRequest& request, Place place, Time now) const {
  Decision decision;
  const auto meet = [&](const LockRange& range, const Held& held) {
    if ((!range.exclusive && !held.exclusive) || is_own_lock(request.terms, held.terms)) return;
    const Time old_at = old_from(request, held.terms, held.since) + kShortLock;
    const bool is_old = now >= old_at || held.terms.kind == LockKind::kFirm;
    const LockVerdict verdict = meet_lock(request.terms, range.exclusive, held.terms, is_old);
    if (verdict == LockVerdict::kWait) {
      decision.is_explicit |= is_explicit(held.terms.kind);
      decision.is_stalled |= is_old && (is_explicit(held.terms.kind) || held.renewed_at);
      if (!is_old) decision.review_at = std::min(decision.review_at, old_at);
    }
    if (verdict <= decision.verdict) return;
    decision.verdict = verdict;
    decision.position = range.from;
    decision.holder = held.terms.owner;
    decision.kind = held.terms.kind;
    decision.age = held.terms.age;
  };
  for (const LockRange& range : request.ranges)
    for_overlapping(range.from, range.to, [&](auto name, const Queue& queue) {
      if (is_spared(request.terms, std::get<1>(name))) return;
      for (const Held& held : queue.held) meet(range, held);
    });
  if (!wide_.empty()) meet_wide_locks(request, decision);
  const LockVerdict behind = meet_waiter(request.terms);
  if (!decision.is_granted() || waiters_.empty() || behind == LockVerdict::kPass) return decision;
  for (const LockRange& range : request.ranges)
    if (const Waiter* keeper =
            holds(request.terms, range) ? nullptr : keeper_of(request.terms, range, place))
      return {.verdict = behind, .position = range.from, .age = keeper->request.terms.seniority()};
  return decision;
}

// A write that must restart would only meet the wide lock again, so it waits first.
void LockTable::meet_wide_locks(const LockRequest& request, Decision& decision) const {
  for (const LockRange& range : request.ranges) {
    const WideLock* lock = range.exclusive ? wide_.blocker_of(request.terms, range.from) : nullptr;
    if (lock == nullptr) continue;
    decision.verdict = LockVerdict::kWait;
    decision.position = range.from;
    decision.kind = lock->kind;
    decision.age = lock->age;
    decision.is_stalled |= lock->kind == LockKind::kReservation;
    return;
  }
}

bool LockTable::holds(const LockTerms& terms, const LockRange& range) const {
  bool found = false;
  for_overlapping(range.from, range.to, [&](auto, const Queue& queue) {
    for (const Held& held : queue.held) found = found || is_own_lock(terms, held.terms);
  });
  return found;
}

// TL2
const LockTable::Waiter* LockTable::keeper_of(const LockTerms& terms, const LockRange& range,
                                              Place place) const {
  const auto is_held = [&](const LockRange& each) { return holds(terms, each); };
  const Waiter* found = nullptr;
  for_overlapping(range.from, range.to, [&](auto name, const Queue& queue) {
    if (is_spared(terms, std::get<1>(name))) return;
    for (const auto& [earlier, exclusive] : queue.waiting) {
      if (found || earlier >= place) break;
      const Waiter& waiter = waiters_.at(earlier.second);
      if ((exclusive || range.exclusive) && !waiter.blocked.is_stalled &&
          waiter.request.terms.age != terms.age &&
          std::ranges::none_of(waiter.request.ranges, is_held))
        found = &waiter;
    }
  });
  return found;
}

// --- holders ---

LockTable::Decision LockTable::lock(const LockRequest& request, Time now) {
  Decision decision = check(request, now);
  if (decision.is_granted()) grant(request, decision.verdict, now);
  return decision;
}

void LockTable::grant(const LockRequest& request, LockVerdict verdict, Time now) {
  const LockTerms& terms = request.terms;
  for (const LockRange& range : request.ranges) {
    if (verdict != LockVerdict::kPreempt) break;
    SOMETIMES(lock_is_taken_from_a_younger_one);
    std::vector<Name> names;
    for_overlapping(range.from, range.to, [&](auto name, const Queue&) {
      names.push_back(std::make_from_tuple<Name>(name));
    });
    for (const Name& name : names)
      remove(name, [&](const Held& held) {
        return (range.exclusive || held.exclusive) && !is_own_lock(terms, held.terms) &&
               meet_lock(terms, range.exclusive, held.terms,
                         now >= old_from(request, held.terms, held.since) + kShortLock) ==
                   LockVerdict::kPreempt;
      });
  }
  if (terms.kind == LockKind::kWrite) {
    take_over(request, now);
    if (!terms.is_prepare) return;
  }
  for (const LockRange& range : request.ranges) hold(request, range, now);
}

void LockTable::take_over(const LockRequest& write, Time now) {
  const LockOwner automatic = automatic_owner(write.terms.age);
  if (owned_.contains(automatic)) {
    note_use(write, automatic);
    for (const LockRange& range : locks_of(automatic)) hold(write, range, now);
    release(automatic);
  }
  if (write.terms.is_piece) return;
  if (write.terms.session.session != 0) release(write.terms.session);
  if (!wide_.empty()) end_wide(automatic, now, now);  // this attempt has become small
}

void LockTable::note_use(const LockRequest& write, const LockOwner& owner) {
  for (const LockRange& range : write.ranges)
    if (range.exclusive) note_hold({range.from, range.to}, owner, /*is_used=*/true);
}

void LockTable::note_hold(const Name& name, const LockOwner& owner, bool is_used) {
  const auto queue = name.second.empty() ? keys_.find(name.first) : keys_.end();
  if (queue == keys_.end()) return;
  for (const Held& held : queue->second.held)
    if (held.terms.owner == owner && held.terms.kind == LockKind::kAutomatic)
      holds_.push_back({name.first, held.terms.is_turn, held.terms.client, held.since,
                        held.shortened_at.value_or(held.since), is_used,
                        !queue->second.waiting.empty()});
}

void LockTable::hold_wide(const LockOwner& owner, WideLock lock) {
  wide_.hold(owner, std::move(lock));
  expire_at(wide_.next_expiry());
}

void LockTable::end_wide(const LockOwner& owner, Time until, Time now) {
  wide_.shorten(owner, until);
  expire_wide(now);
}

void LockTable::expire_wide(Time now) {
  if (wide_.expire(now))
    for (const auto& [number, waiter] : waiters_)
      if (is_wide(waiter.blocked.kind)) due_.insert(place_of(waiter.request.terms, number));
  expire_at(wide_.next_expiry());
}

void LockTable::hold(const LockRequest& request, const LockRange& range, Time now) {
  const LockTerms& terms = request.terms;
  CHECK(!is_wide(terms.kind));
  if (terms.lasts == Duration()) return;
  const Name name{range.from, range.to};
  Queue& queue = queue_at(name);
  const Time until = now + terms.lasts;
  expire_at(until);
  if (owned_[terms.owner].insert(name).second) {
    ++(is_explicit(terms.kind) ? explicit_locks_ : other_locks_);
    queue.held.push_back({terms, range.exclusive, request.piece, now, until});
    if (!waiters_.empty()) changed(name);
    return;
  }
  for (Held& held : queue.held) {
    if (held.terms.owner != terms.owner) continue;
    held.until = terms.is_turn ? until : std::max(held.until, until);
    if (terms.is_turn) held.shortened_at = now;
    held.exclusive |= range.exclusive;
  }
}

void LockTable::remove(const Name& name, const std::function<bool(const Held&)>& matches) {
  std::erase_if(queue_at(name).held, [&](const Held& held) {
    if (!matches(held)) return false;
    size_t& count = is_explicit(held.terms.kind) ? explicit_locks_ : other_locks_;
    CHECK_GT(count, 0U);
    --count;
    if (const auto names = owned_.find(held.terms.owner); names != owned_.end()) {
      names->second.erase(name);
      if (names->second.empty()) owned_.erase(names);
    }
    return true;
  });
  changed(name);
}

void LockTable::changed(const Name& name) {
  if (!waiters_.empty())
    for_overlapping(name.first, name.second, [&](auto each, const Queue& queue) {
      if (!queue.waiting.empty()) changed_.insert(std::make_from_tuple<Name>(each));
    });
  const auto erase_if_empty = [](auto& queues, const auto& key) {
    const auto found = queues.find(key);
    if (found != queues.end() && found->second.held.empty() && found->second.waiting.empty())
      queues.erase(found);
  };
  name.second.empty() ? erase_if_empty(keys_, name.first) : erase_if_empty(ranges_, name);
}

void LockTable::release(const LockOwner& owner) {
  if (const auto names = owned_.extract(owner))
    for (const Name& name : names.mapped())
      remove(name, [&](const Held& held) { return held.terms.owner == owner; });
}

void LockTable::release_unused(const LockOwner& owner) {
  if (const auto names = owned_.find(owner); names != owned_.end())
    for (const Name& name : names->second) note_hold(name, owner, /*is_used=*/false);
  release(owner);
}

void LockTable::end_turn(const LockRequest& write) {
  const LockOwner owner = automatic_owner(write.terms.rank);
  note_use(write, owner);
  release(owner);
}

void LockTable::release(const LockOwner& owner, const LockRange& range) {
  remove({range.from, range.to}, [&](const Held& held) { return held.terms.owner == owner; });
}

void LockTable::release_if(const std::function<bool(const std::string&)>& is_gone) {
  std::set<Name> all;
  for (const auto& [owner, names] : owned_) all.insert(names.begin(), names.end());
  for (const Name& name : all)
    remove(name,
           [&](const Held& held) { return is_gone(held.piece.empty() ? name.first : held.piece); });
}

void LockTable::renew(const LockOwner& owner, Time now) {
  if (const auto names = owned_.find(owner); names != owned_.end())
    for (const Name& name : names->second)
      for (Held& held : queue_at(name).held)
        if (held.terms.owner == owner && held.terms.kind != LockKind::kFirm)
          held.until = std::max(held.until,  // TL4
                                std::min(now + held.terms.lasts, held.since + kRenewedMax));
}

void LockTable::renew(Timestamp age, const LockRange& range, Time now) {
  std::set<LockOwner> owners;
  for_overlapping(range.from, range.to, [&](auto, const Queue& queue) {
    for (const Held& held : queue.held)
      if (held.terms.age == age && held.terms.kind != LockKind::kWrite && held.renewed_at != now)
        owners.insert(held.terms.owner);
  });
  for (const LockOwner& owner : owners) {
    renew(owner, now);
    for (const Name& name : owned_.at(owner)) {
      for (Held& held : queue_at(name).held)
        if (held.terms.owner == owner) held.renewed_at = now;
      changed(name);
    }
  }
}

void LockTable::expire(Time now) {
  if (now < next_expiry_) return;
  next_expiry_ = Time::max();
  expire_wide(now);
  const auto is_over = [&](const Held& held) { return held.until <= now; };
  std::vector<Name> names;
  const auto visit = [&](auto name, const Queue& queue) {
    if (std::ranges::any_of(queue.held, is_over)) names.push_back(std::make_from_tuple<Name>(name));
    for (const Held& held : queue.held) {
      if (is_over(held)) note_hold(names.back(), held.terms.owner, /*is_used=*/false);
      if (held.until > now) expire_at(held.until);
    }
  };
  const std::string no_end;
  for (const auto& [position, queue] : keys_) visit(std::tie(position, no_end), queue);
  for (const auto& [name, queue] : ranges_) visit(name, queue);
  for (const Name& name : names) remove(name, is_over);
  for (const auto& [number, waiter] : waiters_) {
    if (const Time at = std::min(waiter.request.until, waiter.blocked.review_at); at > now)
      expire_at(at);
    else
      due_.insert(place_of(waiter.request.terms, number));
  }
}

// --- waiters ---

void LockTable::wait(uint64_t number, LockRequest request, Decision blocked, Time now) {
  CHECK(blocked.verdict == LockVerdict::kWait);
  CHECK(waiters_.empty() || waiters_.rbegin()->first != number);
  if (blocked.kind == LockKind::kBarrier) wide_.on_write_waits(now);
  request.since = now;
  const Place place = place_of(request.terms, number);
  for (const LockRange& range : request.ranges) {
    Queue& queue = queue_at({range.from, range.to});
    queue.waiting[place] |= range.exclusive;
    if (may_restart(request.terms)) queue.eager.insert(place);
  }
  expire_at(std::min(request.until, blocked.review_at));
  // Its place among the waiters keeps the keys now, unless it is stalled.
  if (request.terms.kind == LockKind::kWrite) release(automatic_owner(request.terms.age));
  waiters_.emplace(number, Waiter{std::move(request), std::move(blocked)});
}

void LockTable::drop(uint64_t number) {
  const auto waiter = waiters_.extract(number);
  if (!waiter) return;
  const LockRequest& request = waiter.mapped().request;
  const Place place = place_of(request.terms, number);
  for (const LockRange& range : request.ranges) {
    const Name name{range.from, range.to};
    Queue& queue = queue_at(name);
    queue.waiting.erase(place);
    queue.eager.erase(place);
    changed(name);
  }
}

bool LockTable::try_waiter(Place place, Time now, Ended& ended) {
  const auto found = waiters_.find(place.second);
  if (found == waiters_.end()) return true;
  Waiter& waiter = found->second;
  Decision decision = check(waiter.request, place, now);
  if (decision.verdict == LockVerdict::kWait && now < waiter.request.until) {
    if (decision.is_stalled && !waiter.blocked.is_stalled)
      for (const LockRange& range : waiter.request.ranges) changed({range.from, range.to});
    if (decision.kind == LockKind::kBarrier) wide_.on_write_waits(now);
    expire_at(std::min(waiter.request.until, decision.review_at));
    waiter.blocked = std::move(decision);
    return false;
  }
  if (decision.is_granted()) grant(waiter.request, decision.verdict, now);
  drop(place.second);
  ended.emplace_back(place.second, std::move(decision));
  return true;
}

void LockTable::resolve(const Name& name, Time now, Ended& ended) {
  // A grant may remove the queue, so each step finds it again.
  for (Place after;;) {
    const Queue& queue = queue_at(name);
    const auto next = queue.waiting.upper_bound(after);
    if (next == queue.waiting.end()) break;
    after = next->first;
    // LR1. All later waiters are younger than that holder, too.
    const auto stops_all = [&](const Held& held) {
      return held.exclusive && !is_explicit(held.terms.kind) && !held.renewed_at &&
             held.terms.age.value() < after.first;
    };
    if (try_waiter(after, now, ended) || std::ranges::none_of(queue.held, stops_all)) continue;
    for (const Place& place : std::vector(queue.eager.upper_bound(after), queue.eager.end()))
      try_waiter(place, now, ended);
    break;
  }
  if (const Queue& queue = queue_at(name); queue.held.empty() && queue.waiting.empty())
    changed(name);
}

LockTable::Ended LockTable::resolve(Time now) {
  Ended ended;
  // A grant may end a reservation.
  while (!due_.empty() || !changed_.empty()) {
    for (const Place& place : std::exchange(due_, {})) try_waiter(place, now, ended);
    while (!changed_.empty()) resolve(changed_.extract(changed_.begin()).value(), now, ended);
  }
  return ended;
}

std::vector<LockTable::Holder> LockTable::holders() const {
  std::vector<Holder> all;
  for (const auto& [owner, names] : owned_) {
    Holder holder{owner};
    for (const Name& name : names) {
      const Queue& queue = queue_of(name);
      for (const Held& held : queue.held) {
        const LockKind kind = held.terms.kind;
        if (held.terms.owner != owner || held.terms.is_turn || kind == LockKind::kWrite) continue;
        ++holder.locks;
        holder.waiters += queue.waiting.size();
        if (held.since >= holder.since) continue;
        holder.kind = kind;
        holder.since = held.since;
        holder.position = name.first;
      }
    }
    if (holder.locks > 0) all.push_back(std::move(holder));
  }
  return all;
}

}  // namespace kahuna::node
