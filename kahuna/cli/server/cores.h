// How a node divides its cores between event loops and the engine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace kahuna::cli {

// The cores that this process may run on, or the lowest quota of its control groups, rounded up. Tests name another
// `root`.
size_t machine_cores(const std::string& root = "");

// The limits of one node. Many cores do not imply much of the rest.
struct NodeLimits {
  size_t cores = 1;
  uint64_t memory_mib = UINT64_MAX, volume_mib = UINT64_MAX;
  uint64_t files = UINT64_MAX, threads = UINT64_MAX;
};
// For each of so many nodes on this machine, with `memory_mib` each. The directory `data` need not exist.
NodeLimits node_limits(const std::string& data, uint64_t memory_mib, size_t nodes = 1,
                       const std::string& root = "");

// One for every two cores; the engine and the kernel need the others. Each loop takes a share of the other limits, and
// needs 1 GiB of memory, 1 GiB of the volume, 256 files and 64 threads.
size_t default_loops(const NodeLimits& limits);
// Threads for the engine's flushes and compactions: one for each core without a loop, from 2 to 16. Each needs
// 512 MiB of memory, 64 files and 16 threads.
int engine_jobs(const NodeLimits& limits, size_t loops);

}  // namespace kahuna::cli
