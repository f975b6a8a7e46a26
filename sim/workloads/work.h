// Counts the successful operations of each workload. A run in which one workload has no success shows
// nothing about that workload, so it does not pass.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "sim/checkers/availability.h"
#include "sim/history/history.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {

// Counts the operations that is_work() names, and the writes of registers.
struct Work {
  std::string workload;
  uint64_t attempts = 0, successes = 0;
  ErrorCode last_error = ErrorCode::kOk;
  uint64_t unknown = 0;  // attempts without an outcome; only applications count them
  uint64_t healthy = 0;  // attempts in the healthy period
};

// One entry for each workload with a share. The checker's own operations do not count.
std::vector<Work> count_work(const Workload& workload, const History& history,
                             const std::optional<HealthyPeriod>& healthy = {});
// Null: each workload has a success.
const Work* first_without_success(std::span<const Work> work);
// "register 120/131, bank 12/20": successes and attempts.
std::string to_string(std::span<const Work> work);

// A run with a low rate keeps only some of the drawn workloads. Those that `spec` pins always stay.
void drop_workloads_beyond_rate(Workload& workload, const Spec& spec);
// Gives each workload about ten arrivals a second, or an equal share of a lower rate.
void raise_small_shares(Workload& workload);
// Gives nearly all arrivals to the workloads without a success. `work` is of count_work().
void favour_those_without_success(Workload& workload, std::span<const Work> work);

}  // namespace kahuna::sim
