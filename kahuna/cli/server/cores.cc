#include "kahuna/cli/server/cores.h"

#include <sched.h>

#include <algorithm>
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

size_t default_loops(size_t cores, uint64_t memory_mib) {
  return std::clamp<size_t>(std::min<size_t>(cores / 2, memory_mib >> 10), 1, kLoopsMax);
}

int engine_jobs(size_t cores, size_t loops) {
  constexpr size_t kJobsMin = 2, kJobsMax = 16;
  return static_cast<int>(std::clamp(cores - std::min(cores, loops), kJobsMin, kJobsMax));
}

}  // namespace kahuna::cli
