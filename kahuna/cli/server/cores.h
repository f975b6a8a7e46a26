// The number of event loops that a node gets unless --loops says otherwise.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace kahuna::cli {

// The cores that this process may run on, or the lowest quota of its control groups, rounded up. Tests name another
// `root`.
size_t machine_cores(const std::string& root = "");
// One for each of the node's cores. Each loop has a share of the memory, so there is at most one for each GiB.
size_t default_loops(size_t cores, uint64_t memory_mib);

}  // namespace kahuna::cli
