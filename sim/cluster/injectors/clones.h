// Nodes on other machines that start from a copy of a member's disk. A clone restarts until the
// first phase ends, and must never take part in a partition.
// A fault of the plan uses a snapshot only when every other member has stored a later counter of
// that node (kahuna/node/cluster/progress.h). The guarantee then holds under all other faults.
#pragma once

#include "sim/cluster/injectors/disk_faults.h"

namespace kahuna::sim {

class Clones {
 public:
  // The options of a member, with an engine on these files.
  using OptionsOf = std::function<node::Options(size_t node, SimSyncFileSystem* files)>;

  Clones(World& world, RunState& run, const Nodes& nodes, DiskFaults& disks, OptionsOf options_of)
      : world_(world),
        run_(run),
        nodes_(nodes),
        disks_(disks),
        options_of_(std::move(options_of)) {}

  bool empty() const { return clones_.empty(); }
  bool clone(RandomStream& dice, std::string& text);  // as in FaultTarget
  // `keeps_address`: it advertises the address of its original.
  void add_clone(size_t node, const DiskImage& image, const std::vector<size_t>& unreachable,
                 bool keeps_address);
  void end_all() {
    for (size_t i = 0; i < clones_.size(); ++i) end_clone(i);
  }

 private:
  struct Clone {
    size_t original = 0;
    NodeHandle handle;
    bool keeps_address = false;
    std::unique_ptr<node::Observer> checker;
    std::unique_ptr<SimSyncFileSystem> files;
    std::unique_ptr<node::Node> node;
  };

  void start_clone(size_t number);
  void end_clone(size_t number);

  World& world_;
  RunState& run_;
  const Nodes& nodes_;
  DiskFaults& disks_;
  OptionsOf options_of_;
  std::vector<Clone> clones_;
};

}  // namespace kahuna::sim
