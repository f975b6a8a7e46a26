// The result of a read that may queue for its key (Queue of schemas/txn.fbs).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kahuna::txn {

enum class Queued : uint8_t {
  kNo = 0,      // the key is not contended
  kLocked = 1,  // the transaction holds the key's lock, and its snapshot may have moved
  kRestart = 2  // nothing was read; the transaction may hold the lock
};

// An attempt with more reads queues no more.
inline constexpr size_t kQueuedReadsMax = 16;
inline constexpr size_t kClaimsMax = 4096;

// The body of the refusal of a write that met a lock and would not queue.
inline constexpr std::string_view kLockedBody = "locked";

}  // namespace kahuna::txn
