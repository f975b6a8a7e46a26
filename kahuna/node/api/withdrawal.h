// The request that takes a waiter out of a lock's queue (handlers/lock_queues.h).
#pragma once

#include "kahuna/node/api/request.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::node {

// From the waiter's node to the lock's leader. Key, body and operation are the waiter's.
inline constexpr partition::CommandKind kWithdrawRequest =
    partition::kind_of(partition::RequestKind::Withdraw);

inline Request withdrawal_of(const Request& waiting) {
  Request request;
  request.command.kind = kWithdrawRequest;
  request.command.key = waiting.command.key;
  request.command.body = waiting.command.body;
  request.command.operation = waiting.command.operation;
  request.ephemeral = waiting.ephemeral;
  request.timeout = Duration::seconds(1);
  request.own = true;
  return request;
}

}  // namespace kahuna::node
