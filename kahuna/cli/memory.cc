#include "kahuna/cli/memory.h"

#include <algorithm>
#include <fstream>

namespace kahuna::cli {
namespace {

constexpr size_t kMebibyte = size_t{1} << 20;

// A limit that is "max", or a missing file, bounds nothing.
uint64_t limit_in_file(const std::string& path) {
  uint64_t limit = 0;
  return std::ifstream(path) >> limit ? limit : UINT64_MAX;
}

// A line of /proc/self/cgroup is "0::PATH" in version 2, and "N:memory:PATH" in version 1. A container may see
// its own group at the root, so every directory up to there counts.
uint64_t limit_of_group(const std::string& root, const std::string& line) {
  const bool is_second = line.starts_with("0::");
  if (!is_second && !line.contains("memory")) return UINT64_MAX;
  const std::string mount = root + (is_second ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory");
  uint64_t limit = UINT64_MAX;
  for (std::string path = line.substr(line.find(':', line.find(':') + 1) + 1) + '/';
       path.contains('/');) {
    path.resize(path.rfind('/'));
    limit = std::min(limit, limit_in_file(mount + path +
                                          (is_second ? "/memory.max" : "/memory.limit_in_bytes")));
  }
  return limit;
}

}  // namespace

uint64_t machine_memory_bytes(const std::string& root) {
  constexpr uint64_t kKibWithoutProc = uint64_t{4} << 20;
  std::string word;
  uint64_t kib = 0;
  if (!(std::ifstream(root + "/proc/meminfo") >> word >> kib)) kib = kKibWithoutProc;
  uint64_t bytes = kib << 10;
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);)
    bytes = std::min(bytes, limit_of_group(root, line));
  return bytes;
}

// The other half serves as the system's page cache.
uint64_t default_memory_mib(uint64_t machine_bytes, size_t nodes) {
  return std::clamp(machine_bytes / 2 / nodes / kMebibyte, kMemoryMibMin, kMemoryMibMax);
}

// The shares add up to about four fifths. The rest is for the program, connections and the allocator.
MemoryShares share_memory(size_t bytes, size_t loops) {
  const auto capped = [](size_t share, size_t mib) { return std::min(share, mib * kMebibyte); };
  const size_t of_loop = bytes / loops;
  return {.requests = std::max(capped(bytes / 8, 512), bytes / 32),
          .block_cache = bytes / 8,
          .write_buffer = capped(bytes / 32, 64),
          .keys = of_loop / 4,
          .ephemeral = of_loop / 10,
          .events = capped(of_loop / 32, 64),
          .unsaved = capped(of_loop / 128, 16),
          .unflushed_log = of_loop / 24,
          .kept_log = of_loop / 16};
}

}  // namespace kahuna::cli
