// A session's id names the operation under which it is committed. So any node can look up the
// outcome of a session whose own node is gone.
//
//   node:    12 bits for the number of the session's node, and above them the upper bits of its start
//   ms:      when it began
//   counter: 10 bits for those of one millisecond, and above them the lower bits of its start
//
// The start is the watermark (runtime/ids.h, OperationId) that the node knew then, as a number of
// 36 bits and how far it is shifted: rounded down, and never later than the session.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "kahuna/gateway/compat/operations.h"
#include "runtime/ids.h"

namespace kahuna::gateway::compat {

inline constexpr uint32_t kSessionsAtOnceMax = 1'000;  // that a node begins within one millisecond

// The `count`th session of that millisecond, from 1.
Moment make_session_id(int32_t node, int64_t ms, uint32_t count, Watermark known);
int32_t node_of(const Moment& session);
// The numbers of `members`, which are in the order of the member list: 1 to 4095. A number follows from
// the member's id. From kMemberNumbersLevel on, a member takes the next free one if an earlier member has it.
std::vector<int32_t> member_numbers(std::span<const NodeId> members, SemanticLevel level);

// Its commit, and the holder of its locks.
OperationId operation_of(const Moment& session, const std::string& coordinator_key);
// The session that holds a lock, from its number and client (schemas/txn.fbs, Locked).
uint64_t number_of(const Moment& session);
Moment session_of(uint64_t number, uint64_t client);

}  // namespace kahuna::gateway::compat
