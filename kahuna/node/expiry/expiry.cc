#include "kahuna/node/expiry/expiry.h"

#include <algorithm>

#include "kahuna/node/expiry/expiry_pace.h"
#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/indexes/deadline_index.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"

namespace kahuna::node {

void Expiry::add(Queue& queue, partition::Mortal mortal) {
  if (mortal.deadline > queue.known.deadline) return;  // it will be read
  if (mortal.deadline == partition::kLeaseEnded) {
    if (auto lease = partition::lease_at(mortal.position)) ended_.push_back(*std::move(lease));
    return;
  }
  queue.order.insert(std::move(mortal));
  if (queue.order.size() <= 2 * kKnownMax) return;
  SOMETIMES(later_deadlines_left_to_the_engine);
  const auto middle = std::next(queue.order.begin(), kKnownMax);
  queue.known = *std::prev(middle);
  queue.order.erase(middle, queue.order.end());
}

void Expiry::changed(Index entry, const partition::StateMachine::Changed& change) {
  if (is_named(entry) && partition::is_lock(change.position))
    ended_.push_back(partition::key_of(change.position));
  const bool is_live = change.alive && change.deadline > partition::kLeaseEnded;
  const bool is_urgent = is_live && partition::is_urgent_position(change.position);
  if (is_live && !is_urgent) live_from_ = std::min(live_from_, change.deadline);
  if (change.before == change.deadline) return;
  if (change.was_alive && change.alive && partition::owner_bytes_of_page(change.position) > 0)
    ++postponed_trees_;
  if (change.before) {
    const partition::Mortal former{change.before, std::string(change.position)};
    all_.order.erase(former);
    urgent_.order.erase(former);
    held_.erase(former);
  }
  if (!change.deadline) return;
  add(is_urgent ? urgent_ : all_, {change.deadline, std::string(change.position)});
}

LogTime Expiry::log_time_of(LogTime deadline) const {
  if (!deadline || deadline == kAll) return deadline;
  return LogTime(deadline.value() - std::min(deadline.value() - 1, downtime_ms_));
}

LogTime Expiry::next() const {
  if (!named_.empty()) return {};
  const LogTime keys = log_time_of(all_.next()), urgent = urgent_.next();
  return keys && urgent ? std::min(keys, urgent) : std::max(keys, urgent);
}

std::optional<LogTime> Expiry::first_live_deadline() const {
  if (is_partial_) return LogTime();
  const LogTime keys =
      std::min(std::max(all_.bound(), live_from_), has_held() ? held_.begin()->deadline : kAll);
  const LogTime bound = std::min(log_time_of(keys), urgent_.bound());
  return bound == kAll ? std::nullopt : std::optional(bound);
}

bool Expiry::may_have_due(LogTime now) const {
  return !named_.empty() || first_live_deadline().value_or(kAll) < now;
}

std::optional<std::vector<partition::Mortal>> Expiry::all_due(LogTime now) const {
  if (is_partial_ || all_.known.deadline < now || held_.size() > kReviewedMax) return std::nullopt;
  std::vector<partition::Mortal> due(held_.begin(), held_.end());
  due.insert(due.end(), all_.order.begin(), all_.order.lower_bound({now, {}}));
  return due;
}

void Expiry::review_held(const IsHeld& is_held) {
  auto next = held_.lower_bound(next_review_);
  for (size_t seen = 0; seen < kReviewedMax && next != held_.end(); ++seen) {
    const auto key = next++;
    if (is_held(key->position)) continue;
    live_from_ = std::min(live_from_, key->deadline);
    add(all_, std::move(held_.extract(key).value()));
  }
  next_review_ = next == held_.end() ? partition::Mortal() : *next;
}

Result<> Expiry::skip_tombstones(partition::StateMachine& state) {
  for (auto it = all_.order.lower_bound({live_from_, {}}); it != all_.order.end(); ++it) {
    live_from_ = it->deadline;
    if (!state.descriptor().contains(it->position)) continue;  // a split has moved it
    ASSIGN_OR_RETURN(const auto record, state.seen(it->position, kLatest));
    if (record.alive) return {};
  }
  live_from_ = std::max(live_from_, all_.known.deadline);
  return {};
}

Result<> Expiry::load(partition::StateMachine& state) {
  set_downtime(state.downtime());
  RETURN_IF_ERROR(load(urgent_, partition::DeadlineSet::kUrgent, state));
  return load(all_, partition::DeadlineSet::kAll, state);
}

Result<> Expiry::load(Queue& queue, partition::DeadlineSet set, partition::StateMachine& state) {
  if (!queue.loads()) return {};
  ASSIGN_OR_RETURN(std::vector<partition::Mortal> next,
                   state.first_mortal(queue.known, kKnownMax, set));
  is_partial_ |= !state.has_all_deadlines();
  queue.known = next.size() >= kKnownMax ? *std::max_element(next.begin(), next.end())
                                         : partition::Mortal{kAll, {}};
  for (partition::Mortal& mortal : next) add(queue, std::move(mortal));
  return {};
}

void Expiry::update_useful_keys() {
  const size_t postponed = std::min(std::exchange(postponed_trees_, 0), named_keys_);
  if (postponed > 0) useful_keys_ = ExpiryPace::kStepKeys;
  useful_keys_ = std::max(useful_keys_, 2 * (named_keys_ - postponed));
}

bool Expiry::defers_to_urgent(const partition::Mortal& mortal, LogTime now) {
  if (mortal.deadline < now || !partition::is_urgent_position(mortal.position)) {
    urgent_.order.erase(mortal);
    return false;
  }
  if (urgent_.order.contains(mortal)) return true;
  // It is a tombstone, which the command removes, or a record that the second index may lack.
  add(urgent_, mortal);
  return false;
}

partition::Command Expiry::name(LogTime now, Timestamp horizon, size_t keys_max,
                                const IsHeld& is_held, const partition::RetentionRules* rules) {
  update_useful_keys();
  has_named_ = true;
  std::vector<std::string> positions;
  size_t bytes = 0;
  const auto take_due = [&](Queue& queue, LogTime its_now, size_t most) {
    size_t taken = 0;
    for (; !queue.order.empty() && taken < most && bytes < kNamedBytesMax; ++taken) {
      if (queue.next() >= its_now) break;
      auto first = queue.order.extract(queue.order.begin());
      all_.order.erase(first.value());
      if (defers_to_urgent(first.value(), now)) continue;
      if (is_held && held_.size() < kHeldMax &&
          !partition::is_urgent_position(first.value().position) &&
          is_held(first.value().position)) {
        held_.insert(std::move(first));
        continue;
      }
      positions.push_back(std::move(first.value().position));
      bytes += positions.back().size();
    }
    return taken;
  };
  take_due(urgent_, now, kNamedMax);
  named_keys_ =
      take_due(all_, LogTime(now.value() + downtime_ms_), std::min(keys_max, useful_keys_));
  if (named_keys_ > 0 && named_keys_ == keys_max) SOMETIMES(many_keys_expire_at_once);
  // Deleted keys that a held snapshot has kept are behind all_.known.
  if (now.value() > began_.value() + kRescanMs) {
    began_ = now;
    begin();
  }
  return {.kind = partition::kExpire, .body = partition::expiry_of(positions, horizon, rules)};
}

}  // namespace kahuna::node
