// Raises the fencing tokens of a running cluster above those of a cluster that it replaces.
//
//   TKF1 no later holder of a lock, durable or ephemeral, gets a token below the partition's floor;
//   TKF2 the floor never falls. A split passes it to the child, and a merge keeps the higher one.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kahuna/partition/state/kinds.h"

namespace kahuna::partition {

inline constexpr CommandKind kTokenFloor = kind_of(RequestKind::TokenFloor);

// The command names a position and no partition, so a walk follows splits and merges. The body of
// its reply is the next position, and is empty after the last partition.
struct FloorRaise {
  std::string from;
  int64_t token = 0;  // token_floor_at() of format/restored.h
};
std::string encode_floor_raise(const FloorRaise& raise);
std::optional<FloorRaise> decode_floor_raise(std::string_view body);
Result<> validate_floor_raise(const CommandView& command);
Result<Reply> apply_floor_raise(const CommandView& command, Change& change);

}  // namespace kahuna::partition
