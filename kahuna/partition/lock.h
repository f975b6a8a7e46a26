// Locks. A lock is the record of a key of its own, which no request about keys reaches: the record is there
// while somebody holds the lock, and its value says who does.
//
//   X1 the record's revision is the newest fencing token. Only a new holder raises it; the end of a hold
//      leaves it, so the next token is one higher;
//   X2 the trace of a lock that nobody holds is forgotten after a day. Locks that the partition does not
//      know begin above all tokens that it has forgotten;
//   X3 a holder's time counts in log time, so that it may end later than agreed, and never earlier;
//   X4 a request that waits is judged again when the lock may be free, and each time by the state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "kahuna/partition/position.h"

namespace kahuna::partition {

inline constexpr uint8_t kLockType = 2;  // of a record (record.h)
inline constexpr size_t kOwnerBytesMax = 256, kHoldersMax = 1'000;

enum class LockAttempt : uint8_t {
  kOnly = 0,    // the answer goes to whoever asks
  kWaits = 1,   // unless the lock is taken: then the leader asks again
  kBehind = 2,  // ... and others have waited longer: only its holder gets it
};

// Whether it is the position of a lock.
bool is_lock(std::string_view position);
// What the body of a `lock` says, before the partition judges it; 0: the request does not wait.
uint64_t lock_wait_ms(std::string_view body);
bool is_attempt(std::string_view body);
// The body of an attempt, made from that of the request.
std::string lock_attempt(std::string_view body, LockAttempt attempt);
std::string lock_owner(std::string_view body);
bool is_shared(std::string_view body);
// Whether the answer of a `lock-show` names that holder.
bool is_held_by(std::string_view shown, std::string_view owner);
// Of an `unlock`; empty: it names none.
std::string unlocking_owner(std::string_view body);

// A lock's record with the deadlines of its holders in another partition's log time.
std::string with_deadlines(std::string_view value, const std::function<LogTime(LogTime)>& convert);

}  // namespace kahuna::partition
