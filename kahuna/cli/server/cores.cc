#include "kahuna/cli/server/cores.h"

#include <sched.h>
#include <sys/resource.h>

#include <algorithm>
#include <filesystem>
#include <thread>

#include "kahuna/cli/server/control_groups.h"
#include "runtime/host.h"

namespace kahuna::cli {
namespace {

// A quota of "max" or -1, or a missing file, bounds nothing.
size_t cores_of(const ControlGroup& group) {
  int64_t quota_us = 0, period_us = 0;
  if (group.is_second_version) {
    std::ifstream(group.directory + "/cpu.max") >> quota_us >> period_us;
  } else {
    std::ifstream(group.directory + "/cpu.cfs_quota_us") >> quota_us;
    std::ifstream(group.directory + "/cpu.cfs_period_us") >> period_us;
  }
  return quota_us > 0 && period_us > 0 ? static_cast<size_t>((quota_us - 1) / period_us) + 1
                                       : SIZE_MAX;
}

uint64_t threads_allowed(const std::string& root) {
  rlimit of_user{RLIM_INFINITY, RLIM_INFINITY};
  ::getrlimit(RLIMIT_NPROC, &of_user);
  uint64_t threads = of_user.rlim_cur;
  for (const ControlGroup& group : control_groups(root, "pids"))
    if (uint64_t limit = 0; std::ifstream(group.directory + "/pids.max") >> limit)
      threads = std::min(threads, limit);
  return threads;
}

// A new directory will lie on the volume of its nearest ancestor.
uint64_t volume_capacity(const std::string& directory) {
  std::error_code error;
  std::filesystem::path path = std::filesystem::absolute(directory, error);
  while (!std::filesystem::exists(path, error) && path.has_relative_path())
    path = path.parent_path();
  const uint64_t bytes = std::filesystem::space(path, error).capacity;
  return error || bytes == 0 ? UINT64_MAX : bytes;
}

}  // namespace

size_t machine_cores(const std::string& root) {
  cpu_set_t allowed;
  size_t cores = sched_getaffinity(0, sizeof allowed, &allowed) == 0
                     ? static_cast<size_t>(CPU_COUNT(&allowed))
                     : std::thread::hardware_concurrency();
  for (const ControlGroup& group : control_groups(root, "cpu"))
    cores = std::min(cores, cores_of(group));
  return std::max<size_t>(cores, 1);
}

NodeLimits node_limits(const std::string& data, uint64_t memory_mib, size_t nodes,
                       const std::string& root) {
  rlimit files{RLIM_INFINITY, RLIM_INFINITY};
  ::getrlimit(RLIMIT_NOFILE, &files);
  return {.cores = machine_cores(root) / nodes,
          .memory_mib = memory_mib,
          .volume_mib = volume_capacity(data) / nodes >> 20,
          .files = files.rlim_max,  // a server raises its soft limit
          .threads = threads_allowed(root) / nodes};
}

// A loop has up to 20 threads. Its share of a smaller volume would not hold the events of a large write.
size_t default_loops(const NodeLimits& limits) {
  const auto loops =
      std::min<uint64_t>({limits.cores / 2, limits.memory_mib >> 10, limits.volume_mib >> 10,
                          limits.files / 256, limits.threads / 64});
  return std::clamp<uint64_t>(loops, 1, kLoopsMax);
}

// Every second job adds a part to the compaction of level 0, and each part buffers up to 64 MiB.
int engine_jobs(const NodeLimits& limits, size_t loops) {
  constexpr uint64_t kJobsMin = 2, kJobsMax = 16;
  const auto jobs =
      std::min<uint64_t>({limits.cores - std::min(limits.cores, loops), limits.memory_mib / 512,
                          limits.files / 64, limits.threads / 16});
  return static_cast<int>(std::clamp(jobs, kJobsMin, kJobsMax));
}

}  // namespace kahuna::cli
