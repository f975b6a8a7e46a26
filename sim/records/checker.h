// Checks that the calls of a round are strictly serializable, and that its watches agree with them.
#pragma once

#include <span>

#include "sim/checkers/checker.h"
#include "sim/records/transcript.h"

namespace kahuna::sim::records {

// Searches for an order that keeps real time, and in which the model gives every reply. A write
// without an outcome takes effect once at any time after its beginning, or never.
// kUndecided: the search has visited `states_max` states.
Judgement check_round(const Round& round, std::span<const Loss> losses = {},
                      size_t states_max = 1'000'000);

}  // namespace kahuna::sim::records
