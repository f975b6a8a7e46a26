// The query `txn-read-keys`: a snapshot read of many keys, for the price of one request. It leaves
// out each key that needs more than a look at the applied state, such as one with an intent.
#pragma once

#include "kahuna/partition/state/kinds.h"

namespace kahuna::partition {

inline constexpr size_t kGroupKeysMax = 256, kGroupBytesMax = size_t{256} << 10;

// Answer::version is the highest version that no commit time has given, since only those can be uncertain.
Result<Answer> read_key_group(StateMachine& state, const Query& query);

}  // namespace kahuna::partition
