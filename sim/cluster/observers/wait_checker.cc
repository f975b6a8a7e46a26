#include "sim/cluster/observers/wait_checker.h"

#include <fmt/core.h>

#include <algorithm>

namespace kahuna::sim {

using node::TransactionWait;

void WaitChecker::observe(Time now, const std::vector<TransactionWait>& waits) {
  next_ = now + kInterval;
  for (const TransactionWait& wait : waits)
    if (wait.waiter < wait.holder) open_.try_emplace(wait, Span{now, now}).first->second.to = now;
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
          "the transaction of age {} waits for the younger {} for {} ms, from {} ms on",
          wait.waiter.value(), wait.holder.value(), lasted.millis(), (span.from - Time()).millis());
  return std::nullopt;
}

}  // namespace kahuna::sim
