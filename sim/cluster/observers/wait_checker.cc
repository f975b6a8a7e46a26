#include "sim/cluster/observers/wait_checker.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

namespace kahuna::sim {
namespace {

using node::TransactionWait;

bool closes_a_cycle(const TransactionWait& wait, const std::vector<TransactionWait>& waits) {
  std::set<Timestamp> reached{wait.holder};
  for (size_t before = 0; std::exchange(before, reached.size()) != reached.size();)
    for (const TransactionWait& each : waits)
      if (reached.contains(each.waiter)) reached.insert(each.holder);
  return reached.contains(wait.waiter);
}

}  // namespace

void WaitChecker::observe(Time now, const std::vector<TransactionWait>& waits) {
  next_ = now + kInterval;
  for (const TransactionWait& wait : waits)
    if (wait.waiter < wait.holder && (!wait.is_firm || closes_a_cycle(wait, waits)))
      open_.try_emplace(wait, Span{now, now}).first->second.to = now;
  std::erase_if(open_, [&](const auto& each) {
    const Span& span = each.second;
    if (span.to < now && span.to - span.from > kGrace) ended_.push_back(each);
    return span.to < now;
  });
}

std::optional<std::string> WaitChecker::check(const HealthyPeriod& period) const {
  // The waiter queries the anchor, has it abort, and resolves the intent.
  constexpr int64_t kCommitsMax = 4;
  const Duration longest = kGrace + period.commit * kCommitsMax + period.stall;
  auto all = ended_;
  all.insert(all.end(), open_.begin(), open_.end());
  for (const auto& [wait, span] : all)
    if (const Duration lasted = std::min(span.to, period.to) - std::max(span.from, period.from);
        lasted > longest)
      return fmt::format(
          "the transaction of age {} waits for the younger {}{} for {} ms, from {} ms on",
          wait.waiter.value(), wait.holder.value(), wait.is_firm ? " in a cycle" : "",
          lasted.millis(), (span.from - Time()).millis());
  return std::nullopt;
}

}  // namespace kahuna::sim
