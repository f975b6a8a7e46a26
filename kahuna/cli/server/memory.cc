#include "kahuna/cli/server/memory.h"

#include <algorithm>
#include <fstream>

#include "kahuna/cli/server/control_groups.h"

namespace kahuna::cli {
namespace {

constexpr size_t kMebibyte = size_t{1} << 20;

// A limit that is "max", or a missing file, bounds nothing.
uint64_t limit_in_file(const std::string& path) {
  uint64_t limit = 0;
  return std::ifstream(path) >> limit ? limit : UINT64_MAX;
}

}  // namespace

uint64_t machine_memory_bytes(const std::string& root) {
  constexpr uint64_t kKibWithoutProc = uint64_t{4} << 20;
  std::string word;
  uint64_t kib = 0;
  if (!(std::ifstream(root + "/proc/meminfo") >> word >> kib)) kib = kKibWithoutProc;
  uint64_t bytes = kib << 10;
  for (const ControlGroup& group : control_groups(root, "memory"))
    // Above memory.high the kernel throttles the process. The last file is that of version 1.
    for (const char* file : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"})
      bytes = std::min(bytes, limit_in_file(group.directory + file));
  return bytes;
}

// The other half serves as the system's page cache. A small machine keeps a quarter.
uint64_t default_memory_mib(uint64_t machine_bytes, size_t nodes) {
  constexpr uint64_t kSmallNodeMib = 256;
  const uint64_t mib = machine_bytes / nodes / kMebibyte;
  return std::clamp(std::max(mib / 2, std::min(mib / 4 * 3, kSmallNodeMib)), kMemoryMibMin,
                    kMemoryMibMax);
}

// The shares add up to about four fifths. The rest is for the program, connections and the allocator.
MemoryShares share_memory(size_t bytes, size_t loops) {
  const auto capped = [](size_t share, size_t mib) { return std::min(share, mib * kMebibyte); };
  const size_t of_loop = bytes / loops;
  return {.requests = std::max({capped(bytes / 8, 512), bytes / 32, 32 * kMebibyte}),
          // The program and its buffers take a large part of a small node.
          .block_cache = std::min(bytes / 8, (bytes - (128 * kMebibyte)) / 6),
          .write_buffer = capped(bytes / 32, 64),
          .redis_cache = capped(bytes / 64, 16),
          .keys = of_loop / 4,
          .ephemeral = of_loop / 10,
          // A watch ends if the events of one write do not fit.
          .events = std::max(capped(of_loop / 32, 64), 4 * kMebibyte),
          .unsaved = capped(of_loop / 128, 16),
          .unflushed_log = of_loop / 24,
          .kept_log = of_loop / 16};
}

}  // namespace kahuna::cli
