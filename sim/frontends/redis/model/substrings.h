// The model's commands on parts of strings: ranges, bits and common subsequences (model.h).
#pragma once

#include "sim/frontends/redis/model/model.h"

namespace kahuna::sim::redis {

// The command's key is absent or holds a string.
Value apply_to_substring(Store& store, const Command& command);
// BITOP. Its sources hold no collections.
Value combine_bits(Store& store, const Command& command);
// LCS
Value common_subsequence(const Store& store, const Command& command);

}  // namespace kahuna::sim::redis
