// Describes a write to the lock table.
#pragma once

#include <string>

#include "kahuna/node/lock_table/lock_rules.h"
#include "kahuna/partition/state/command.h"

namespace kahuna::txn {
struct Transaction;  // schemas/txn.fbs
}

namespace kahuna::node {

// The locks of ephemeral keys lie in the same partitions, at positions that no persistent key has.
std::string lock_position(std::string position, bool ephemeral);
std::string key_of_lock(std::string position);

inline bool is_compare_and_swap(const partition::Command& command) {
  return command.conditions.if_revision || command.conditions.if_value;
}

// The client whose session and turn a commit uses. A node commits a plan over several partitions under an id of its own.
uint64_t client_of(const txn::Transaction& body, const OperationId& commit);

// A write without a transaction has no age yet. Without ranges the command meets no lock. The piece
// of a large transaction holds no locks, so its terms last no time.
LockRequest lock_request_of(const partition::Command& command, bool ephemeral);

}  // namespace kahuna::node
