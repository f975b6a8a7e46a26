#include "sim/workloads/arrivals.h"

#include <algorithm>

#include "sim/workloads/family.h"

namespace kahuna::sim {

bool limit_arrivals(Workload& workload, const Family* family, uint64_t most, const Spec& spec) {
  uint32_t& share = workload.share_of(family);
  if (share == 0) return false;
  if (workload.rate == 0 && !spec.pinned("rate")) workload.rate = most;
  if (workload.rate <= most) return true;
  const uint64_t others = workload.total() - share;
  if (others == 0 && !spec.pinned("rate")) workload.rate = most;
  if (others > 0)
    share = static_cast<uint32_t>(
        std::clamp<uint64_t>(others * most / (workload.rate - most), 1, share));
  return true;
}

}  // namespace kahuna::sim
