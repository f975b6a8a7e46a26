// Chooses a split point. It prefers one between two spaces, since a whole bucket is cheaper to use.
#pragma once

#include <string>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/format/types.h"

namespace kahuna::partition {

// Both return a boundary with keys on either side, or "" when there is none: a single key is never split off itself.

// Near the middle of the bytes that the engine holds.
Result<std::string> middle_of_bytes(engine::Engine& engine, const Descriptor& descriptor);
// Near the middle of a sample of requested keys. Either side gets at least a fifth of them.
std::string middle_of_load(const std::vector<std::string>& keys, const Descriptor& descriptor);

}  // namespace kahuna::partition
