// How a node divides its cores between event loops and the engine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace kahuna::cli {

// The cores that this process may run on, or the lowest quota of its control groups, rounded up. Tests name another
// `root`.
size_t machine_cores(const std::string& root = "");
// One for every two of the node's cores; the engine and the kernel need the others. Each loop has a share of the
// memory, so there is at most one for each GiB.
size_t default_loops(size_t cores, uint64_t memory_mib);
// Threads for the engine's flushes and compactions: one for each core without a loop, from 2 to 16.
int engine_jobs(size_t cores, size_t loops);

}  // namespace kahuna::cli
