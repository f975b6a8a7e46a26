// Turns the calls of a round into the moves that the search must order.
//
//   MOV1 a call with a reply is one move, unless it is strict only for each key, or is a revocation;
//   MOV2 a write without an outcome is an optional move;
//   MOV3 a call that is under way at a loss may have run in the lost store too. That attempt is an
//        optional move before the loss;
//   MOV4 a loss may also take the ephemeral writes of a commit. They become an optional move.
#pragma once

#include <span>

#include "sim/records/transcript.h"

namespace kahuna::sim::records {

// The parts of a round's state: each key, and then these.
inline constexpr size_t kLock = kKeys, kEphemeralLock = kLock + 1, kSequence = kLock + 2;
using Parts = std::bitset<kSequence + 1>;
// Those that the call reads or changes. A lease stands for all durable keys.
Parts parts_of(const Call& call);

struct RoundLoss {
  uint64_t event = 0;
  Parts lost;
};

struct Moves {
  std::vector<Call> calls;  // those with a reply, by their ends; and then the optional ones
  size_t required = 0;
  std::vector<RoundLoss> losses;
};

Moves moves_of(const Round& round, std::span<const Loss> losses);

}  // namespace kahuna::sim::records
