// Checks the partition maps of a healed cluster, and the places of its replicas and rows.
#include <fmt/core.h>

#include <algorithm>

#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/derived.h"
#include "kahuna/text/encoding.h"
#include "sim/cluster/observers/inspector.h"

namespace kahuna::sim {
namespace {

// A vacated replica keeps its descriptor. The positions of an absorbed partition have a new owner.
std::optional<std::string> first_row_of(engine::Engine& engine, const Lineage::Life& life) {
  std::vector<engine::RowRange> ranges = partition::rows_of(life.range());
  std::ranges::move(partition::derived_rows_of(life.range()), std::back_inserter(ranges));
  for (const engine::RowRange& range : ranges) {
    const auto kind = engine::RowKind(range.first.front());
    if (kind == engine::RowKind::kDescriptor) continue;
    const bool is_by_position =
        kind <= engine::RowKind::kTransaction || kind == engine::RowKind::kReply ||
        kind == engine::RowKind::kLiveNames || kind == engine::RowKind::kDeadNames;
    if (life.absorbed && is_by_position) continue;
    std::string row, value;
    if (engine.first(range.first, range.second, row, value).value_or(false)) return row;
  }
  return std::nullopt;
}

}  // namespace

bool Inspector::belongs(size_t node, PartitionId id) const {
  const Lineage::Life& life = lineage_.life(id);
  return !options_.repartitions.on ||
         (!life.absorbed && life.members.contains({nodes_[node].id, 1}));
}

// Any member may stand in for a named node that was removed.
bool Inspector::is_as_wanted(PartitionId id, const std::vector<NodeId>& named) const {
  const raft::Configuration& members = lineage_.life(id).members;
  const auto is_named = [&](size_t node) { return std::ranges::count(named, nodes_[node].id) > 0; };
  // A move waits for a node that never returns.
  for (const size_t node : nodes_.all())
    if ((disks_[node].lost || nodes_[node].frozen) && (named.empty() || is_named(node)) &&
        !members.votes({nodes_[node].id, 1}))
      return true;
  // A machine that has lost its directory has another id than the member that it was.
  const auto is_lost = [&](NodeId node) { return !machine_of(node); };
  if (disks_.has_lost_a_node() && std::ranges::any_of(named, is_lost)) return true;
  size_t found = 0;
  for (const size_t node : nodes_.all()) {
    if (members_[node].vacant) continue;
    // A founder that was lost before its first step has no known id, and still learns meta.
    if (disks_[node].lost && !nodes_[node].id && id == node::kMetaPartition) {
      found += std::ranges::any_of(members.learners, is_lost, &ReplicaId::node);
      continue;
    }
    const bool votes = members.votes({nodes_[node].id, 1}),
               is_in = members.contains({nodes_[node].id, 1});
    if (members_[node].learns ? votes : is_named(node) && !votes) return false;
    if (is_in != (votes || members_[node].learns || named.empty() || id == node::kMetaPartition))
      return false;
    found += is_in;
  }
  return !members.joint() && found == members.voters.size() + members.learners.size() &&
         members.voters.size() ==
             std::min(members_.voters(), named.empty() ? raft::kVotersMax : named.size());
}

std::optional<std::string> Inspector::misplaced(size_t node) const {
  if (!nodes_.is_ready(node)) return nodes_[node].name + " does not run";
  const node::PartitionMap& map = nodes_[node].node->map();
  for (const auto& [id, life] : lineage_.lives()) {
    const auto wrong = [&, number = id.value()](std::string_view text) {
      return fmt::format("node {}, partition {}: {}", nodes_[node].name, number, text);
    };
    const node::MapRecord* record = map.record(id);
    if (life.absorbed ? record != nullptr : !record || record->descriptor != life.range())
      return wrong("meta's map differs from the truth");
    if (record && life.frozen()) return wrong("the partition stays frozen");
    if (record && !is_as_wanted(id, record->replicas))
      return wrong("the members are not those that meta wants");
    if (!belongs(node, id)) {
      if (nodes_.state(node, id)) return wrong("a stray replica keeps its state");
    } else if (!nodes_.state(node, id) || !nodes_.replica(node, id)->settled() ||
               nodes_.replica(node, id)->configuration() != life.members) {
      return wrong("a member has not caught up");
    }
  }
  return std::nullopt;
}

std::optional<std::string> Inspector::misplaced() const {
  std::vector<size_t> healed;
  for (const size_t node : nodes_.all())
    if (!members_[node].vacant && !disks_[node].lost && !nodes_[node].frozen)
      healed.push_back(node);
  for (const size_t node : healed)
    if (auto wrong = misplaced(node)) return wrong;
  std::optional<std::string> wrong;
  for (const size_t node : healed)
    world_.in_turn(nodes_[node].handle, [&] {
      for (const auto& [id, life] : lineage_.lives()) {
        if (wrong || belongs(node, id)) continue;
        if (const auto row = first_row_of(*nodes_[node].engine, life))
          wrong = fmt::format("node {}, partition {}: rows stay without a replica, such as {}",
                              nodes_[node].name, id.value(), text::to_hex(*row));
      }
    });
  return wrong;
}

bool Inspector::members_settled() const {
  raft::Configuration members;
  for (const size_t node : nodes_.all()) {
    if (members_[node].vacant) continue;
    if (!disks_[node].lost &&
        (members_[node].leaving || members_[node].rises || !nodes_.is_ready(node)))
      return false;
    (members_[node].learns ? members.learners : members.voters)
        .push_back({disks_[node].lost ? nodes_[node].id : nodes_[node].node->id(), 1});
  }
  if (options_.repartitions.on) return !misplaced();
  std::sort(members.voters.begin(), members.voters.end());
  std::sort(members.learners.begin(), members.learners.end());
  for (const size_t node : nodes_.all()) {
    if (disks_[node].lost || members_[node].vacant) continue;
    for (const PartitionId id : lineage_.living()) {
      const raft::Replica* replica = nodes_[node].node->replica(id);
      if (!replica || !replica->settled() || replica->configuration() != members ||
          replica->status().stateless)
        return false;
    }
  }
  return true;
}

bool Inspector::can_spare_a_node() const {
  if (has_garbled_log()) return false;
  if (!options_.repartitions.on) return true;
  const auto is_safe = [](const raft::Configuration& members) {
    return members.voters.size() >= kSafeVoters &&
           (members.outgoing.empty() || members.outgoing.size() >= kSafeVoters);
  };
  if (options_.repartitions.thin) return false;
  return std::ranges::all_of(lineage_.living(), [&](PartitionId id) {
    // A configuration is in force from when it is in a log, before it is applied.
    for (const size_t node : nodes_.all())
      if (const raft::Replica* its = nodes_.replica(node, id);
          its && !its->settled() && !is_safe(its->configuration()))
        return false;
    return is_safe(lineage_.life(id).members);
  });
}

}  // namespace kahuna::sim
