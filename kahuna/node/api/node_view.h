// One event loop's knowledge of its node and its cluster. No method sends a message.
//
// Service owns it, and hands it out as const. So only Service opens and closes it.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "kahuna/node/api/agreed_clock.h"
#include "kahuna/node/api/high_water.h"
#include "kahuna/node/api/quotas.h"
#include "kahuna/partition/format/map.h"

namespace kahuna::node {

class Partitions;

class NodeView {
 public:
  // Other parts write these. All outlive the view.
  struct Sources {
    Partitions& partitions;
    const HighWater& high_water;
    const AgreedClock& clock;
    const std::shared_ptr<SharedQuotas>& quotas;
    const std::function<std::vector<NodeId>()>& members;  // empty: the node is alone
  };
  NodeView(size_t loop, Sources sources) : loop_(loop), sources_(sources) {}

  void open(const partition::Map& map, NodeId self, ClusterId cluster) {
    map_ = &map, self_ = self, cluster_ = cluster;
  }
  void close() { is_closed_ = true; }

  // The node has begun to serve. This stays true while it stops.
  bool is_open() const { return map_ != nullptr; }
  bool is_closed() const { return is_closed_; }
  size_t loop() const { return loop_; }
  NodeId self() const { return self_; }               // none until open()
  ClusterId cluster() const { return cluster_; }      // none until open()
  const partition::Map* map() const { return map_; }  // null until open()
  // Includes this node. A removed member counts while it is connected, since it still has clients.
  std::vector<NodeId> members() const;
  SemanticLevel level() const;
  Watermark watermark() const { return sources_.high_water.watermark(); }
  HighWaterMarks marks() const { return sources_.high_water.marks(); }
  const AgreedClock& agreed_clock() const { return sources_.clock; }
  const SharedQuotas& quotas() const { return *sources_.quotas; }

  // Until open() every key lies in meta.
  PartitionId partition_of(std::string_view key, bool ephemeral = false) const;
  // This node leads the partition, on this loop.
  bool leads(PartitionId partition) const;
  // As Partitions::cached_page().
  std::optional<std::string_view> cached_page(std::string_view name, Revision of_key) const;

 private:
  const size_t loop_;
  const Sources sources_;
  NodeId self_;
  ClusterId cluster_;
  const partition::Map* map_ = nullptr;
  bool is_closed_ = false;
};

}  // namespace kahuna::node
