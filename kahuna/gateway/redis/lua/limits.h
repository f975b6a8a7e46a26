// The limits of a Lua script.
#pragma once

#include <cstddef>
#include <cstdint>

namespace kahuna::gateway::redis::lua {

// A step is about 5 ns of work: one simple instruction, or copying kBytesPerStep bytes.
inline constexpr uint64_t kStepsMax = 200'000'000;
inline constexpr uint64_t kStepsPerPause = 20'000;
inline constexpr size_t kBytesPerStep = 16;

// Includes garbage that is not yet collected, the buffers of libraries, and the reply.
inline constexpr size_t kMemoryBytesMax = size_t{128} << 20;

// Checked in every library function and allocation, and before every call of the host. Between two
// checks, Lua's own limit of 200 nested C calls bounds the growth to less than 64 KiB.
inline constexpr size_t kStackBytesMax = size_t{96} << 10;

inline constexpr size_t kTextBytesMax = size_t{1} << 20;
// Of `and`, `or`, `elseif` and `break`. Lua compiles a chain of them in quadratic time.
inline constexpr size_t kBranchWordsMax = 5'000;
inline constexpr int kReplyDepthMax = 64;
inline constexpr size_t kPatternChoicesMax = 10'000;

inline constexpr size_t kCachedScriptsMax = 256;
inline constexpr size_t kCachedBytesMax = size_t{8} << 20;

}  // namespace kahuna::gateway::redis::lua
