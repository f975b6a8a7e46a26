// Chooses the gathering node, and decides whether leaders are together or spread at present.
// The planner (plan.h) moves the leaders.
//
//   GTH1 the gathering node changes only if it cannot lead, or to reach the preferred zone;
//   GTH2 pressure ends only after a calm period far below the limits that began it.
#pragma once

#include <cstdint>
#include <string>

#include "kahuna/placement/policy.h"
#include "kahuna/placement/view.h"

namespace kahuna::placement {

// A member stays busy if its load reaches the first, and does not fall below the second.
inline constexpr uint32_t kBusyPercent = 80, kStillBusyPercent = 75;
// Below this sum of all members' loads, one member can lead everything.
inline constexpr uint32_t kCalmSumPercent = 55;

// The load or the ephemeral keys of the cluster could soon be too much for one member.
bool is_strained(const View& view);

// The successor of `view.leaders`. `is_calm`: no view of the last calm period was strained.
Leaders revise_leaders(const View& view, const Policy& policy, bool is_calm);

// "load" or "ephemeral keys"; empty for none.
std::string name_of(Pressure pressure);

// For the log: the change from `view.leaders` to `next`.
std::string describe_change(const View& view, const Leaders& next);

}  // namespace kahuna::placement
