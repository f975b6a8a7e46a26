#include "kahuna/node/cluster/partition_map.h"

#include <charconv>

#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/meta_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {

std::string PartitionMap::key_of(PartitionId id) {
  return std::string(kKeyPrefix) + std::to_string(id.value());
}

std::string PartitionMap::encode(const MapRecord& record) {
  return make_body([&](auto& builder) {
    std::vector<uint64_t> nodes;
    for (const NodeId node : record.replicas) nodes.push_back(node.value());
    const auto start = bytes_in(builder, record.descriptor.start);
    const auto end = bytes_in(builder, record.descriptor.end);
    const auto reason = bytes_in(builder, record.reason);
    return meta::CreateMapEntry(builder, start, record.descriptor.generation, end,
                                builder.CreateVector(nodes), record.factor, reason);
  });
}

void PartitionMap::open(const Founding& founding) {
  map_ = recorded_ = partition::Map(partition::founding_descriptors(founding.partitions));
  for (const partition::Descriptor& each : map_) {
    MapRecord& record = records_[each.id] = {each};
    if (founding.replicas == 0 || each.id == kMetaPartition) continue;
    for (const FoundingMember& member : founding.members) record.replicas.push_back(member.node);
  }
}

Result<std::vector<PartitionId>> PartitionMap::read(const std::string& key) {
  std::vector<PartitionId> changed;
  if (!meta_.state() || map_.empty()) return changed;
  if (!key.empty()) {
    ASSIGN_OR_RETURN(const auto record, meta_.read(key));
    if (record) take(key, record->value, changed);
    return changed;
  }
  const auto items = meta_.state()->reserved(kKeyPrefix);
  if (!items) {
    meta_.failed(items.error());
    return fail(items.error());
  }
  for (const partition::ScanItem& item : *items) take(item.key, item.record.value, changed);
  return changed;
}

void PartitionMap::take(std::string_view key, std::string_view value,
                        std::vector<PartitionId>& changed) {
  uint64_t id = 0;
  key.remove_prefix(kKeyPrefix.size());
  const auto body = Body<meta::MapEntry>::read(value);
  if (!body || std::from_chars(key.data(), key.data() + key.size(), id).ec != std::errc()) return;
  const meta::MapEntry& entry = **body;
  MapRecord record{.descriptor = {PartitionId(id), entry.generation(), text_of(entry.start()),
                                  text_of(entry.end())},
                   .factor = entry.factor(),
                   .reason = text_of(entry.reason())};
  if (entry.replicas())
    for (const uint64_t node : *entry.replicas()) record.replicas.emplace_back(node);

  const partition::Descriptor& described = record.descriptor;
  const size_t first = changed.size();
  for (const auto* neighbour = &recorded_.owner_of(described.start);;
       neighbour = &recorded_.owner_of(neighbour->end)) {
    if (neighbour->id != described.id) changed.push_back(neighbour->id);
    if (neighbour->end.empty() || !described.contains(neighbour->end)) break;
  }
  if (recorded_.learn(described)) SOMETIMES(node_learns_of_another_map);
  map_.learn(described);
  changed.push_back(described.id);
  records_[PartitionId(id)] = std::move(record);
  for (size_t i = first; i < changed.size(); ++i)
    if (!recorded_.learned(changed[i])) records_.erase(changed[i]);
}

const MapRecord* PartitionMap::record(PartitionId id) const {
  const auto found = records_.find(id);
  return found == records_.end() ? nullptr : &found->second;
}

}  // namespace kahuna::node
