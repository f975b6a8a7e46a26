// Divides the one setting for memory among the parts of a node. docs/reference/limits.md has the table.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace kahuna::cli {

inline constexpr uint64_t kMemoryMibMin = 192, kMemoryMibMax = uint64_t{16} << 20;

// The machine's memory, or the lowest limit of the process's control groups. Tests name another `root`.
uint64_t machine_memory_bytes(const std::string& root = "");
// For each of so many nodes on this machine.
uint64_t default_memory_mib(uint64_t machine_bytes, size_t nodes = 1);

struct MemoryShares {
  // Of the node.
  size_t requests = 0, block_cache = 0, write_buffer = 0;
  size_t redis_cache = 0;  // each of three
  // Of each event loop.
  size_t keys = 0, ephemeral = 0, events = 0, unsaved = 0, unflushed_log = 0, kept_log = 0;
};
MemoryShares share_memory(size_t bytes, size_t loops);

}  // namespace kahuna::cli
