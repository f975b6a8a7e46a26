// Stored locks. A lock is a record under a reserved key that key requests cannot reach. The record
// is alive while the lock is held, and its value lists the holders.
//
//   X1 the record's revision is the newest fencing token. Only a new holder raises it. A release
//      keeps it, so the next token is one higher, unless that lies below the partition's floor;
//   X2 a free lock's tombstone is purged after a day. Unknown locks start above all purged tokens;
//   X3 a hold is measured in log time, so it may end later than agreed, but never earlier;
//   X4 a waiting request is checked again against the applied state whenever the lock may be free;
//   X5 shared holders have one limit, or none, and are never more than that. A *permit* is the hold of a lock with a limit.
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
// The body of a `lock`, before the partition validates it. The fields of a malformed one are empty.
struct LockWanted {
  std::string owner, about;
  uint64_t wait_ms = 0;  // 0: no wait
  bool shared = false;   // also with a limit
  uint32_t limit = 0;
  bool is_attempt = false;
};
LockWanted lock_wanted(std::string_view body);
// The body of an attempt, made from that of the request. Several attempts for permits may be under way, so each names the
// owner of the one before it. It fails with that one, and the permits go in the order of the queue. A request
// that waits no longer names the first waiter, which it must not pass.
std::string lock_attempt(std::string_view body, LockAttempt attempt, std::string_view behind = {});
// The body of a reply kWaits: a permit is free, but the attempt before this one has failed.
inline constexpr std::string_view kPermitIsFree = "free";
// The free permits, by the reply that has granted one.
uint32_t room_after(std::string_view granted);
// By the reply of a `lock-show`: the owner holds the lock already, or the holders have another limit.
bool needs_no_turn(std::string_view shown, const LockWanted& wanted);
// The owner that an `unlock` names; empty: none.
std::string unlocking_owner(std::string_view body);

// A lock's record with the deadlines of its holders in another partition's log time.
std::string with_deadlines(std::string_view value, const std::function<LogTime(LogTime)>& convert);

}  // namespace kahuna::partition
