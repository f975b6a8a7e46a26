#include "kahuna/node/scrub/comparison.h"

#include <algorithm>
#include <sstream>

#include "runtime/backoff.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// The answers to "PARTITION INDEX". A hash follows its prefix in decimal.
constexpr std::string_view kNotApplied = "waiting", kHashing = "running", kNotHashed = "skipped",
                           kHashPrefix = "hash ";
constexpr Duration kPollMin = Duration::millis(2), kPollMax = Duration::millis(500);

}  // namespace

std::string ReplicaComparison::answer(std::string_view question) const {
  uint64_t partition = 0;
  uint64_t index = 0;
  std::istringstream(std::string(question.substr(0, 64))) >> partition >> index;
  const auto found = hashes_.find(PartitionId(partition));
  if (found == hashes_.end() || found->second.index < Index(index)) return std::string(kNotApplied);
  const ReplicaHashed& own = found->second;
  if (own.index > Index(index) || own.stage == ReplicaHashed::Stage::kSkipped)
    return std::string(kNotHashed);
  if (own.stage == ReplicaHashed::Stage::kBegun) return std::string(kHashing);
  return std::string(kHashPrefix) + std::to_string(own.hash);
}

ReplicaComparison::Report ReplicaComparison::run(Suspend s) {
  Report report;
  const auto led = led_partitions(s);
  std::erase_if(differing_, [&](PartitionId id) { return !led.contains(id); });
  std::set<NodeId>
      late;  // so that a node with a hung disk costs one timeout, and not one for each partition
  for (auto [id, nodes] : led) {
    const size_t replicas = nodes.size();
    std::erase_if(nodes, [&](NodeId node) { return late.contains(node); });
    const Result<Index> index =
        nodes.size() > 1 ? request_hash(s, id) : fail(ErrorCode::kUnavailable, "");
    Hashes hashes = index ? collect(s, id, *index, nodes) : Hashes();
    if (const auto waiting = hashes.extract(std::string(kNotApplied)))
      for (const NodeId node : waiting.mapped())
        if (node != service_.view().self()) late.insert(node);
    size_t hashed = 0;
    for (const auto& [hash, its] : hashes) hashed += its.size();
    ++(hashed == replicas ? report.compared : report.incomplete);
    if (hashed > 1) SOMETIMES(replicas_are_compared);
    if (hashes.size() > 1) {
      differing_.insert(id);
      report.differences.push_back(describe(id, *index, hashes));
    } else if (hashed == replicas) {
      differing_.erase(id);
    }
  }
  return report;
}

// Those with a single replica have nothing to compare.
std::map<PartitionId, std::vector<NodeId>> ReplicaComparison::led_partitions(Suspend s) {
  const auto loops = await<std::vector<LoopStatus>>(
      s, [this](auto done) { shards_.collect_status(std::move(done)); });
  std::map<PartitionId, std::vector<NodeId>> led;
  for (const LoopStatus& loop : loops) {
    for (const ReplicaStatus& replica : loop.replicas) {
      const raft::Status& status = replica.raft;
      if (status.role != raft::Role::kLeader) continue;
      for (const auto* list : {&status.configuration->voters, &status.configuration->learners})
        for (const ReplicaId each : *list) led[status.group].push_back(each.node);
    }
  }
  std::erase_if(led, [](const auto& each) { return each.second.size() < 2; });
  return led;
}

Result<Index> ReplicaComparison::request_hash(Suspend s, PartitionId id) {
  return await<Result<Index>>(s, [&](Callback<void(Result<Index>)> done) {
    shards_.on_loop(shards_.loop_of(id), [id, done = std::move(done)](Shard& shard) mutable {
      shard.answer([index = shard.groups()->hasher().request(id),
                    done = std::move(done)]() mutable { done(std::move(index)); });
    });
  });
}

// The nodes that have not applied the entry in time stand under kNotApplied.
ReplicaComparison::Hashes ReplicaComparison::collect(Suspend s, PartitionId id, Index index,
                                                     std::vector<NodeId> nodes) {
  const std::string question = std::to_string(id.value()) + " " + std::to_string(index.value());
  const Time deadline = clock_.now() + kApplyTimeout;
  Hashes hashes;
  for (Backoff pause{kPollMin, kPollMax}; !nodes.empty();) {
    s.sleep_until(clock_.now() + pause.next());
    for (const NodeId node : std::exchange(nodes, {})) {
      const std::string answer = ask(s, node, question);
      if (answer == kHashing || (answer == kNotApplied && clock_.now() < deadline))
        nodes.push_back(node);
      else if (answer == kNotApplied || answer.starts_with(kHashPrefix))
        hashes[answer].push_back(node);
    }
  }
  return hashes;
}

std::string ReplicaComparison::ask(Suspend s, NodeId node, const std::string& question) {
  if (node == service_.view().self()) return answer(question);
  const auto response = await<Response>(s, [&](auto done) {
    service_.send_via(node,
                      {.command = {.kind = kScrubRequest, .body = question},
                       .timeout = kApplyTimeout,
                       .own = true},
                      [done = std::move(done)](Response&& its) mutable { done(std::move(its)); });
  });
  return response.ok() ? response.value : std::string(kNotHashed);
}

std::string ReplicaComparison::describe(PartitionId id, Index index, const Hashes& hashes) const {
  std::vector<std::vector<NodeId>> sides;
  for (const auto& [hash, nodes] : hashes) sides.push_back(nodes);
  std::ranges::sort(sides, {},
                    [](const auto& side) { return std::pair(side.size(), side.front()); });
  std::string text = "the replicas of partition " + std::to_string(id.value()) +
                     " differ at index " + std::to_string(index.value()) + ":";
  for (const auto& side : sides) {
    std::set<std::string> names;
    for (const NodeId node : side) names.insert(name_of_(node));
    if (&side != sides.data()) text += " against";
    for (const std::string& name : names) text += (name == *names.begin() ? " " : ", ") + name;
  }
  return text + "; see docs/guides/repair.md#replicas-that-differ";
}

}  // namespace kahuna::node
