// Stored locks. A lock is a record under a reserved key that key requests cannot reach. The record
// is alive while the lock is held, and its value lists the holders.
//
//   X1 the record's revision is the newest fencing token. Only a new holder raises it. A release
//      keeps it, so the next token is one higher, unless that lies below the partition's floor;
//   X2 a free lock's tombstone is purged after a day. Unknown locks start above all purged tokens;
//   X3 a hold is measured in log time, so it may end later than agreed, but never earlier;
//   X4 a waiting request is checked again against the applied state whenever the lock may be free.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "kahuna/partition/format/position.h"

namespace kahuna::partition {

inline constexpr uint8_t kLockType = 2;  // of a record (record.h)
inline constexpr size_t kOwnerBytesMax = 256, kHoldersMax = 1'000;

enum class LockAttempt : uint8_t {
  kOnly = 0,    // the reply goes to the client
  kWaits = 1,   // if the lock is held, the leader retries
  kBehind = 2,  // others have waited longer: only its holder gets it
};

// Whether it is the position of a lock.
bool is_lock(std::string_view position);
// The wait in the body of a `lock`, before the partition validates it; 0: no wait.
uint64_t lock_wait_ms(std::string_view body);
bool is_attempt(std::string_view body);
// The body of an attempt, made from that of the request.
std::string lock_attempt(std::string_view body, LockAttempt attempt);
std::string lock_owner(std::string_view body);
bool is_shared(std::string_view body);
// Whether the reply of a `lock-show` names that holder.
bool is_held_by(std::string_view shown, std::string_view owner);
// The owner that an `unlock` names; empty: none.
std::string unlocking_owner(std::string_view body);

// A lock's record with the deadlines of its holders in another partition's log time.
std::string with_deadlines(std::string_view value, const std::function<LogTime(LogTime)>& convert);

}  // namespace kahuna::partition
