// All options of a node. A folder sees only its own. A callback named on_… may be empty.
#pragma once

#include "kahuna/engine/engine.h"
#include "kahuna/node/api/disk_health.h"
#include "kahuna/node/assembly/options.h"
#include "kahuna/node/balancer/options.h"
#include "kahuna/node/operations/options.h"
#include "kahuna/node/peers/options.h"
#include "kahuna/node/replica/options.h"

namespace kahuna::node {

inline constexpr const char* kEngineDir = "engine";

using OpenEngine = std::function<Result<std::unique_ptr<engine::Engine>>(Suspend, Host&, Fibers&,
                                                                         const std::string& dir)>;

struct Options : ReplicaOptions, PeerOptions, ServingOptions, BalancerOptions, OperationsOptions {
  using Process = ProcessFigures;

  std::string version;                          // of the program; only shown
  Duration retention = Duration::seconds(600);  // so far back every snapshot can be read
  size_t memory_bytes = 0;                      // from which all sizes follow; only shown
  // The scrubber verifies stored data at this rate (above 0), and starts at this interval; zero: never.
  Duration scrub_interval = Duration::seconds(24 * 60 * 60);
  // Limit of the room that is kept for compactions (disk_monitor.h); 0: there is no reserve.
  uint64_t disk_reserve_bytes = uint64_t{1} << 30;
  // The disk is stalled (once a minute at most), or hung. Level::kNone: it is hung no more.
  std::function<void(const DiskStall&)> on_disk_stall;
  // The disk is full, with the reason; "": it has room again.
  std::function<void(std::string_view why)> on_disk_full;
  // A scrub has found that the replicas of a partition hold different states.
  std::function<void(std::string_view text)> on_difference;
  // The disk has lost data, or the loss is repaired.
  std::function<void(std::string_view text)> on_damage;
  // Another node is asked to lead a partition, because this one's disk is slow.
  std::function<void(std::string_view text)> on_slow_disk;
  // Ephemeral keys or locks of a partition are lost.
  std::function<void(std::string_view text)> on_ephemeral_loss;
  // Opens the engine in that directory inside the node's: kEngineDir, or one beside it.
  OpenEngine open_engine;
  size_t salvage_batch_bytes = size_t{1} << 20;  // batch size for the copy of a damaged engine
};

// Adjusts a node's options. A log must hold the retained entries, those applied between two flushes, and more.
// Otherwise all writes would be refused while a replica is away.
Options fitted(Options options);

}  // namespace kahuna::node
