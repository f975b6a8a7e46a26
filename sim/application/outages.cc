#include "sim/application/outages.h"

#include <algorithm>
#include <vector>

namespace kahuna::sim {

void Outages::pause(NodeHandle machine, Duration length, Callback<void()> resumed) {
  world_.pause(machine);
  add(machine, length,
      [this, machine, process = world_.incarnation(machine),
       resumed = std::move(resumed)]() mutable {
        if (!world_.running(machine) || world_.incarnation(machine) != process) return;
        world_.resume(machine);
        if (resumed) resumed();
      });
}

void Outages::cut(NodeHandle machine, Duration length, Direction direction) {
  std::vector<std::pair<NodeHandle, NodeHandle>> links;
  for (NodeHandle other{0}; other.index < world_.nodes(); ++other.index) {
    if (other == machine) continue;
    if (direction != Direction::kInwards) links.emplace_back(machine, other);
    if (direction != Direction::kOutwards) links.emplace_back(other, machine);
  }
  for (const auto& [from, to] : links) world_.block(from, to);
  add(machine, length, [this, links] {
    for (const auto& [from, to] : links) world_.unblock(from, to);
  });
}

void Outages::add(NodeHandle machine, Duration length, Callback<void()> end) {
  const uint64_t number = added_++;
  const EventId timer = world_.call_at(world_.now() + length, [this, number] { finish(number); });
  outages_[number] = {machine, timer, std::move(end)};
}

bool Outages::affects(NodeHandle machine) const {
  return std::ranges::any_of(outages_,
                             [&](const auto& each) { return each.second.machine == machine; });
}

void Outages::end(NodeHandle machine) {
  std::vector<uint64_t> numbers;
  for (const auto& [number, outage] : outages_)
    if (outage.machine == machine) numbers.push_back(number);
  for (const uint64_t number : numbers) {
    world_.cancel(outages_.at(number).timer);
    finish(number);
  }
}

void Outages::end_all() {
  while (!outages_.empty()) end(outages_.begin()->second.machine);
}

void Outages::finish(uint64_t number) {
  outages_.extract(number).mapped().end();
}

}  // namespace kahuna::sim
