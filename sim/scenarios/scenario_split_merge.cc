// The steps of scenarios that split, merge and move partitions.
#include <fmt/core.h>

#include <algorithm>
#include <memory>

#include "kahuna/partition/format/position.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {

void Stage::withhold_answers() {
  for (uint32_t machine = 0; machine < world_.nodes(); ++machine)
    for (size_t node = 0; node < nodes() && world_.is_client({machine}); ++node)
      block(cluster_.nodes.handle(node), {machine});
}

placement::Leaders Stage::leader_policy(size_t node) {
  return cluster_.nodes.leader_policy(node);
}

size_t Stage::must_gather(std::string what, Duration limit) {
  const auto is_gathered = [&] {
    const std::optional<size_t> node = leader(kMeta);
    return node &&
           std::ranges::all_of(cluster_.observers.lineage().living(),
                               [&](PartitionId id) { return leader(id.value()) == node; }) &&
           leader_policy(*node).node == member(*node);
  };
  const TrueTime end = now() + limit;
  while (going() && now() < end && !is_gathered()) run(Duration::millis(20));
  must(std::move(what), is_gathered());
  return leader(kMeta).value_or(0);
}

void Stage::send_command(const std::string& text) {
  if (going() && cluster_.nodes.send_command(leader(kMeta).value_or(0), text))
    tell("command: " + text);
}

void Stage::wish_until(const std::string& text, const std::function<bool()>& reached) {
  constexpr int kCommandsMax = 40;
  for (int i = 0; i < kCommandsMax && going() && !reached(); ++i) {
    send_command(text);
    happens(reached, Duration::millis(1500));
  }
  prove(fmt::format("the command '{}' took effect", text), reached());
}

uint64_t Stage::split(const std::string& key) {
  const std::string boundary = partition::boundary_before(key);
  wish_until("split " + key, [&] { return life(owner(key)).range().start == boundary; });
  return owner(key);
}

void Stage::place(uint64_t group, const std::vector<size_t>& nodes) {
  std::string names;
  for (const size_t node : nodes) names += fmt::format("{}n{}", names.empty() ? "" : ",", node + 1);
  wish_until(fmt::format("move {} {}", group, names), [&] {
    const raft::Configuration& members = life(group).members;
    return !members.joint() && members.voters.size() == nodes.size() &&
           std::ranges::all_of(nodes,
                               [&](size_t node) { return members.votes({member(node), 1}); });
  });
}

void Stage::settle_partitions() {
  const TrueTime end = now() + Duration::seconds(120);
  while (going() && now() < end && cluster_.inspector.misplaced()) run(Duration::millis(50));
  if (!going()) return;
  if (const auto wrong = cluster_.inspector.misplaced())
    cluster_.run.report("placement", *wrong + "\n" + cluster_.inspector.describe());
}

void Stage::fill(const std::string& prefix, size_t keys, size_t value_bytes) {
  if (!going()) return;
  const auto open = std::make_shared<size_t>(keys);
  const std::string value(value_bytes, 'v');
  world_.in_turn(cluster_.clients.checker_handle(), [&] {
    for (size_t i = 0; i < keys; ++i)
      cluster_.clients.checker().client().set(
          prefix + std::to_string(i), value, {},
          [open](const auto& reply) { *open -= reply.has_value(); });
  });
  prove("the keys are written", happens([&] { return *open == 0; }, Duration::seconds(60)));
}

void Stage::write(const std::vector<std::string>& keys) {
  if (!going()) return;
  const auto open = std::make_shared<size_t>(keys.size());
  world_.in_turn(cluster_.clients.checker_handle(), [&] {
    for (const std::string& key : keys)
      cluster_.clients.checker().set(key,
                                     [open](const Operation& write) { *open -= write.is_ok(); });
  });
  prove("the keys are written", happens([&] { return *open == 0; }, Duration::seconds(60)));
}

}  // namespace kahuna::sim
