#include "kahuna/node/memory/expiry.h"

#include <algorithm>

#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"

namespace kahuna::node {

void Expiry::add(partition::Mortal mortal) {
  if (mortal.deadline > known_.deadline) return;  // it will be read
  if (mortal.deadline == partition::kLeaseEnded) {
    if (auto lease = partition::lease_at(mortal.position)) ended_.push_back(*std::move(lease));
    return;
  }
  order_.insert(std::move(mortal));
  if (order_.size() <= 2 * kKnownMax) return;
  SOMETIMES(later_deadlines_left_to_the_engine);
  const auto middle = std::next(order_.begin(), kKnownMax);
  known_ = *std::prev(middle);
  order_.erase(middle, order_.end());
}

void Expiry::changed(Index entry, const partition::StateMachine::Changed& change) {
  if (entry == named_ && partition::is_lock(change.position) && !MUTANT(expiry_wakes_no_waiter))
    ended_.push_back(partition::key_of(change.position));
  if (change.alive && change.deadline > partition::kLeaseEnded)
    live_from_ = std::min(live_from_, change.deadline);
  if (change.before == change.deadline) return;
  const bool was_known = change.before && change.before <= known_.deadline;
  if (was_known) order_.erase({change.before, change.position});
  if (change.deadline && !(was_known && MUTANT(moved_deadline_not_scheduled)))
    add({change.deadline, change.position});
  // Renewals and deletions can move every known deadline behind known_.
  if (was_known && order_.empty() && known_.deadline != kAll) loads_ = true;
}

std::optional<LogTime> Expiry::first_live_deadline() const {
  if (is_partial_) return LogTime();
  const LogTime first = order_.empty() ? known_.deadline : order_.begin()->deadline;
  const LogTime bound = std::max(first, live_from_);
  return bound == kAll ? std::nullopt : std::optional(bound);
}

Result<> Expiry::skip_tombstones(partition::StateMachine& state) {
  for (auto it = order_.lower_bound({live_from_, {}}); it != order_.end(); ++it) {
    live_from_ = it->deadline;
    if (!state.descriptor().contains(it->position)) continue;  // a split has moved it
    ASSIGN_OR_RETURN(const auto record, state.seen(it->position, kLatest));
    if (record.alive) return {};
  }
  live_from_ = std::max(live_from_, known_.deadline);
  return {};
}

Result<> Expiry::load(partition::StateMachine& state) {
  ASSIGN_OR_RETURN(std::vector<partition::Mortal> next, state.first_mortal(known_, kKnownMax));
  is_partial_ |= !state.has_all_deadlines();
  known_ = next.size() >= kKnownMax ? *std::max_element(next.begin(), next.end())
                                    : partition::Mortal{kAll, {}};
  for (partition::Mortal& mortal : next)
    if (mortal.deadline != partition::kLeaseEnded ||
        !MUTANT(ended_leases_forgotten_by_the_next_leader))
      add(std::move(mortal));
  loads_ = order_.empty() && known_.deadline != kAll;
  return {};
}

partition::Command Expiry::name(LogTime now, Timestamp horizon, size_t keys_max) {
  std::vector<std::string> positions;
  size_t bytes = 0;
  while (!order_.empty() && positions.size() < keys_max && bytes < kNamedBytesMax) {
    const auto first = order_.begin();
    if (first->deadline >= now && !MUTANT(keys_expire_early)) break;
    positions.push_back(first->position);
    bytes += positions.back().size();
    order_.erase(first);
  }
  named_keys_ = positions.size();
  if (named_keys_ == keys_max) SOMETIMES(many_keys_expire_at_once);
  if (order_.empty() && known_.deadline != kAll) loads_ = true;
  // Deleted keys that a held snapshot has kept are behind known_.
  if (now.value() > began_.value() + kRescanMs) {
    began_ = now;
    begin();
  }
  return {.kind = partition::kExpire, .body = partition::expiry_of(positions, horizon)};
}

}  // namespace kahuna::node
