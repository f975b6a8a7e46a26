// The state of an interactive transaction, which its client carries from call to call.
//
// A client can forge it. That gives it no more than the native protocol does, where the client
// names its reads too: the commit needs the right to read each of them.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "kahuna/txn/attempt.h"

namespace kahuna::gateway::v1 {

struct TransactionState {
  Timestamp age;
  uint32_t failures = 0;  // of earlier attempts that only read
  txn::ReadSet reads;
  uint32_t conflicts = 0;  // of earlier attempts that wrote
  bool restarts = false;   // as in txn::TransactionOptions
  bool may_hold_locks = false;
  // A read has met a conflict over this key. The attempt reads on without locks, and cannot write.
  std::string conflict;
  bool is_reserved = false;  // as in txn::Restart
  bool is_read_only = false;
  // explicit_locks.h:
  size_t locks_taken = 0;  // by the whole attempt; a base state lists none of them
  txn::ClaimSet locks;
  std::map<Timestamp, decltype(txn::ReadSet::ranges)> earlier;  // reads before the last lock

  bool has_explicit_locks() const { return locks_taken > 0; }
};

// The checksum makes a state that was cut or changed by accident invalid. It would lose reads.
std::string encode(const TransactionState& state);
// Joins the reads of the states. kInvalid: there is none, one is damaged, or they are of several attempts.
// `admit` may refuse the new ranges of each state.
Result<TransactionState> decode_states(std::span<const std::string_view> states,
                                       const std::function<Result<>(size_t ranges)>& admit = {});

}  // namespace kahuna::gateway::v1
