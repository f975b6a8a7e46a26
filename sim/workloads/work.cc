#include "sim/workloads/work.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "sim/workloads/family.h"

namespace kahuna::sim {

std::vector<Work> count_work(const Workload& workload, const History& history,
                             const std::optional<HealthyPeriod>& healthy) {
  std::map<const FamilyDescription*, Work> by_family;
  for (const Operation& op : history.operations()) {
    if (op.host >= workload.clients || !(op.family ? op.family->is_work(op) : op.mutates()))
      continue;
    Work& work = by_family[op.family];
    ++work.attempts;
    if (healthy && healthy->covers(op.invoked_at, op.invoked_at)) ++work.healthy;
    if (op.is_ok() && (op.reply.done || op.is_transaction() || !op.mutates())) ++work.successes;
    if (op.error != ErrorCode::kOk) work.last_error = op.error;
  }
  std::vector<Work> all;
  const auto add = [&](const Family* family, std::string_view name) {
    all.emplace_back(by_family[family]).workload = name;
  };
  if (workload.mix.total() > 0) add(nullptr, "register");
  for (size_t i = 0; i < workload.shares.size(); ++i)
    if (workload.shares[i] > 0) add(families()[i], families()[i]->name());
  return all;
}

const Work* first_without_success(std::span<const Work> work) {
  const auto found = std::ranges::find(work, uint64_t{0}, &Work::successes);
  return found == work.end() ? nullptr : &*found;
}

std::string to_string(std::span<const Work> work) {
  std::string text;
  for (const Work& each : work)
    text += fmt::format("{}{} {}/{}", text.empty() ? "" : ", ", each.workload, each.successes,
                        each.attempts);
  return text;
}

void drop_workloads_beyond_rate(Workload& workload, const Spec& spec) {
  std::vector<size_t> drawn;
  for (size_t i = 0; i < workload.shares.size(); ++i)
    if (workload.shares[i] > 0 && families()[i]->is_drawn() && !spec.pinned(families()[i]->name()))
      drawn.push_back(i);
  RandomStream random = spec.stream("dropped-workloads");
  // Each workload needs about ten arrivals a second to meet a fault with work under way.
  constexpr uint64_t kWorkloadsMax = 6;
  while (drawn.size() > std::min((workload.rate + 9) / 10, kWorkloadsMax)) {
    std::swap(drawn[random.below(drawn.size())], drawn.back());
    workload.shares[drawn.back()] = 0;
    drawn.pop_back();
  }
}

void raise_small_shares(Workload& workload) {
  const auto drawn = static_cast<uint64_t>(std::ranges::count_if(workload.shares, std::identity()));
  const auto least =
      static_cast<uint32_t>(workload.total() / std::max(workload.rate / 10, drawn + 1));
  for (uint32_t& share : workload.shares)
    if (share > 0) share = std::max(share, least);
  if (workload.mix.set > 0) workload.mix.set = std::max(workload.mix.set, least);
}

void favour_those_without_success(Workload& workload, std::span<const Work> work) {
  constexpr uint32_t kFavoured = 10'000, kOrdinary = 60;
  const auto share_of = [&](std::string_view name) {
    return std::ranges::find(work, name, &Work::workload)->successes == 0 ? kFavoured : kOrdinary;
  };
  if (workload.mix.set > 0) workload.mix.set = share_of("register");
  for (size_t i = 0; i < workload.shares.size(); ++i)
    if (workload.shares[i] > 0) workload.shares[i] = share_of(families()[i]->name());
}

}  // namespace kahuna::sim
