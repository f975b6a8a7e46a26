// The second phase: a healed quorum, everything else frozen, must serve.
//
//   1. the clients stop asking and hear how their operations ended;
//   2. a new write is acknowledged in every partition, and so is one transaction over several;
//   3. every key that any client named is read (so a lost write cannot hide);
//   4. the healed replicas apply the same and hold the same rows, and none is misplaced;
//   5. in some runs one disk fills or hangs. Step 2 and a watch succeed meanwhile, and 4 afterwards.
//      Before that, some runs freeze a leader (silent_leader.h), or crash one while every disk is slow
//      (slow_disks.h);
//   6. the clients go, and every table of requests, waiters, locks and bytes becomes empty.
// Each step has a bound in virtual time, which starts anew with every operation that completes: a
// minute, beyond the time after which the simulated network tells a sender that its peer is gone.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sim/cluster/cluster.h"
#include "sim/world/world.h"

namespace kahuna::sim {

enum class BadDisks : uint8_t { kNone, kAllButHungStores, kAll };

// `core`: the healed nodes. The violation, if there is one; none as well when the world was stopped
// on the way (see RunState::violation and World::stopped).
std::optional<Violation> run_liveness(World& world, Cluster& cluster, WorkloadState& workload,
                                      const std::vector<size_t>& core, Duration give_up_max,
                                      BadDisks bad_disks = BadDisks::kNone,
                                      bool freezes_a_leader = false, Duration slow_sync = {});

// Whether these healed nodes owe progress in every partition.
bool serves_all(Cluster& cluster, const std::vector<size_t>& core);

}  // namespace kahuna::sim
