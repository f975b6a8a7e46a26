// A node with a stalled disk applies no entries of meta. It copies the partitions' ranges and the
// users from the leader of meta instead, so that it can still authorize and forward requests.
//
// Both only move forward, so the node's own replica may repeat them later. Lives on the main loop.
#pragma once

#include <functional>
#include <string>

#include "kahuna/node/auth/directory.h"
#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/node/routing/service.h"

namespace kahuna::node {

class MetaMirror {
 public:
  // All outlive it. `on_map` runs after a change of the map.
  MetaMirror(Clock& clock, Service& service, PartitionMap& map, Directory& directory,
             std::function<void()> on_map);

  void set_active(bool is_active);

 private:
  Response serve(const Request& request) const;
  void request();
  void take(std::string_view body);

  Service& service_;
  PartitionMap& map_;
  Directory& directory_;
  const std::function<void()> on_map_;
  bool is_active_ = false;
  std::string digest_;  // of the last copy
  Alarm alarm_;
};

}  // namespace kahuna::node
