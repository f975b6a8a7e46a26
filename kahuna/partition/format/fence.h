// A fence is a transaction's read of a lock whose identity is the token of a hold, plus one. It is
// valid while that hold exists, whatever other holders do.
//
// Its revision counts only in entries below kFenceLevel, where it is the lock's newest token when its
// sender saw the hold.
#pragma once

#include <string_view>

#include "runtime/ids.h"

namespace kahuna::txn {
struct Read;
}

namespace kahuna::partition {

bool is_fence(const txn::Read& read);
// `lock` is the value of the lock's newest record; empty: the lock is free.
bool fence_holds(const txn::Read& read, std::string_view lock, LogTime now);

}  // namespace kahuna::partition
