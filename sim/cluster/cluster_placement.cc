// Checks the partition maps of a healed cluster, and the places of its replicas and rows.
#include <fmt/core.h>

#include <algorithm>

#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/derived.h"
#include "kahuna/text/encoding.h"
#include "sim/cluster/cluster.h"

namespace kahuna::sim {
namespace {

// A vacated replica keeps its descriptor. The positions of an absorbed partition have a new owner.
std::optional<std::string> first_row_of(engine::Engine& engine, const Lineage::Life& life) {
  std::vector<engine::RowRange> ranges = partition::rows_of(life.range());
  std::ranges::move(partition::derived_rows_of(life.range()), std::back_inserter(ranges));
  for (const engine::RowRange& range : ranges) {
    const auto kind = engine::RowKind(range.first.front());
    if (kind == engine::RowKind::kDescriptor) continue;
    const bool is_by_position = kind <= engine::RowKind::kTransaction ||
                                kind == engine::RowKind::kLiveNames ||
                                kind == engine::RowKind::kDeadNames;
    if (life.absorbed && is_by_position) continue;
    std::string row, value;
    if (engine.first(range.first, range.second, row, value).value_or(false)) return row;
  }
  return std::nullopt;
}

}  // namespace

bool Cluster::belongs(size_t node, PartitionId id) const {
  const Lineage::Life& life = lineage_.life(id);
  return !reshapes() || (!life.absorbed && life.members.contains({slots_[node].id, 1}));
}

// Any member may stand in for a named node that was removed.
bool Cluster::is_as_wanted(PartitionId id, const std::vector<NodeId>& named) const {
  const raft::Configuration& members = lineage_.life(id).members;
  const auto is_named = [&](const Slot& slot) { return std::ranges::count(named, slot.id) > 0; };
  // A move waits for a node that never returns.
  for (const Slot& slot : slots_)
    if ((slot.lost || slot.frozen) && (named.empty() || is_named(slot)) &&
        !members.votes({slot.id, 1}))
      return true;
  // A machine that has lost its directory has another id than the member that it was.
  const auto is_lost = [&](NodeId node) {
    return std::ranges::count(slots_, node, &Slot::id) == 0;
  };
  if (std::ranges::any_of(slots_, &Slot::lost) && std::ranges::any_of(named, is_lost)) return true;
  size_t found = 0;
  for (const Slot& slot : slots_) {
    if (slot.vacant) continue;
    const bool votes = members.votes({slot.id, 1}), is_in = members.contains({slot.id, 1});
    if (slot.learns ? votes : is_named(slot) && !votes) return false;
    if (is_in != (votes || slot.learns || named.empty() || id == node::kMetaPartition))
      return false;
    found += is_in;
  }
  return !members.joint() && found == members.voters.size() + members.learners.size() &&
         members.voters.size() ==
             std::min(voters(), named.empty() ? raft::kVotersMax : named.size());
}

std::optional<std::string> Cluster::misplaced(size_t node) const {
  const Slot& slot = slots_[node];
  if (!slot.node || !slot.node->booted()) return slot.name + " does not run";
  const node::PartitionMap& map = slot.node->map();
  for (const auto& [id, life] : lineage_.lives()) {
    const auto wrong = [&, number = id.value()](std::string_view text) {
      return fmt::format("node {}, partition {}: {}", slot.name, number, text);
    };
    const node::MapRecord* record = map.record(id);
    if (life.absorbed ? record != nullptr : !record || record->descriptor != life.range())
      return wrong("meta's map differs from the truth");
    if (record && life.frozen()) return wrong("the partition stays frozen");
    if (record && !is_as_wanted(id, record->replicas))
      return wrong("the members are not those that meta wants");
    if (!belongs(node, id)) {
      if (state(node, id)) return wrong("a stray replica keeps its state");
    } else if (!state(node, id) || !replica(node, id)->settled() ||
               replica(node, id)->configuration() != life.members) {
      return wrong("a member has not caught up");
    }
  }
  return std::nullopt;
}

std::optional<std::string> Cluster::misplaced() const {
  std::vector<size_t> healed;
  for (size_t node = 0; node < slots_.size(); ++node)
    if (const Slot& slot = slots_[node]; !slot.vacant && !slot.lost && !slot.frozen)
      healed.push_back(node);
  for (const size_t node : healed)
    if (auto wrong = misplaced(node)) return wrong;
  std::optional<std::string> wrong;
  for (const size_t node : healed)
    world_.in_turn(slots_[node].handle, [&] {
      for (const auto& [id, life] : lineage_.lives()) {
        if (wrong || belongs(node, id)) continue;
        if (const auto row = first_row_of(*slots_[node].engine, life))
          wrong = fmt::format("node {}, partition {}: rows stay without a replica, such as {}",
                              slots_[node].name, id.value(), text::to_hex(*row));
      }
    });
  return wrong;
}

uint64_t Cluster::record_bytes(size_t node) const {
  const Slot& slot = slots_[node];
  if (!slot.node || !slot.node->booted()) return 0;
  const engine::RowRange records =
      partition::rows_of({.start = std::string(partition::user_positions())}).front();
  uint64_t bytes = 0;
  // The base class counts each row. RocksDB's estimate includes removed ones.
  world_.in_turn(slot.handle, [&] {
    bytes = slot.engine->Engine::approximate_bytes(records.first, records.second);
  });
  return bytes;
}

}  // namespace kahuna::sim
