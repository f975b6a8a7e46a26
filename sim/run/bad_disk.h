// One disk of a healed cluster is full or hung for as long as this object lives. The second phase
// checks progress meanwhile (runner_liveness.h).
#pragma once

#include <memory>
#include <string>

#include "kahuna/client/watch.h"
#include "sim/cluster/cluster.h"

namespace kahuna::sim {

class BadDisk {
 public:
  // Draws the fault. `may_hang_store`: leaders leave slow disks in this run.
  BadDisk(World& world, Cluster& cluster, size_t node, bool may_hang_store);
  ~BadDisk();
  BadDisk(const BadDisk&) = delete;
  BadDisk& operator=(const BadDisk&) = delete;

  // "the disk of n1 hangs".
  std::string describe() const;
  // False: the disk is full, and its node still leads a partition.
  bool has_given_way() const;

  // Watches the key at the node of the disk. An end as `compacted` counts as an event.
  void watch(const WorkloadState& workload, const std::string& key);
  bool has_watch_begun() const { return has_watch_begun_; }
  bool has_event() const { return has_event_; }

 private:
  enum class Kind : uint8_t { kFilledOnce, kKeptFull, kHung, kHungStore };
  void set(bool is_bad);

  World& world_;
  Cluster& cluster_;
  const size_t node_;
  const Kind kind_;
  std::unique_ptr<client::Client> client_;
  std::unique_ptr<client::Watch> watch_;
  bool has_watch_begun_ = false, has_event_ = false;
};

}  // namespace kahuna::sim
