// Pauses and cuts of a machine or a node. Each ends after its length, or at end_all().
#pragma once

#include <map>

#include "sim/world/world.h"

namespace kahuna::sim {

enum class Direction : uint8_t { kBoth, kInwards, kOutwards };

class Outages {
 public:
  explicit Outages(World& world) : world_(world) {}

  // `resumed` does not run if the process has ended meanwhile.
  void pause(NodeHandle machine, Duration length, Callback<void()> resumed = {});
  void cut(NodeHandle machine, Duration length, Direction direction);
  // Counts as an outage of the machine until `end` runs.
  void add(NodeHandle machine, Duration length, Callback<void()> end);
  bool affects(NodeHandle machine) const;
  bool are_any() const { return !outages_.empty(); }
  bool were_any() const { return added_ > 0; }
  void end(NodeHandle machine);
  void end_all();

 private:
  struct Outage {
    NodeHandle machine;
    EventId timer = 0;
    Callback<void()> end;
  };
  void finish(uint64_t number);

  World& world_;
  std::map<uint64_t, Outage> outages_;
  uint64_t added_ = 0;
};

}  // namespace kahuna::sim
