#include "kahuna/node/api/node_view.h"

#include "kahuna/node/api/meta.h"
#include "kahuna/partition/format/position.h"

namespace kahuna::node {

std::vector<NodeId> NodeView::members() const {
  return sources_.members ? sources_.members() : std::vector{self_};
}

SemanticLevel NodeView::level() const {
  return sources_.partitions.level();
}

PartitionId NodeView::partition_of(std::string_view key, bool ephemeral) const {
  if (!is_open()) return kMetaPartition;
  const std::string position = partition::position_of(key);
  return map_->owner_of(ephemeral ? partition::space_start(position) : position).id;
}

bool NodeView::leads(PartitionId partition) const {
  return is_open() && sources_.partitions.leader_of(partition) == self_ &&
         sources_.partitions.loop_of(partition) == loop_;
}

std::optional<std::string_view> NodeView::cached_page(std::string_view name,
                                                      Revision of_key) const {
  return sources_.partitions.cached_page(partition_of(name), name, of_key);
}

}  // namespace kahuna::node
