// The surroundings of a command that needs more than keys, such as a script or a listing.
#pragma once

#include <vector>

#include "kahuna/gateway/redis/cluster/unit.h"
#include "kahuna/node/api/request.h"
#include "runtime/fiber.h"

namespace kahuna::gateway::redis {

class ReceiverCounts;
class TxnDatabase;
struct ListingAttempt;

struct Scope {
  Suspend s;
  ServerContext& context;
  int database = 0;
  // These are for a command inside a transaction: of EXEC, or of a script.
  TxnDatabase* txn = nullptr;
  const access::Grants* grants = nullptr;    // null: all rights
  std::vector<Message>* messages = nullptr;  // leave after the commit
  ReceiverCounts* receivers = nullptr;
  bool delays_others = false;         // other clients' units wait for this transaction
  bool is_slow = false;               // set by a unit that has ended for that reason
  Duration earlier_work = {};         // of the units ahead of it in the transaction
  uint64_t client = 0;                // outside of a transaction: the id of its Client
  ListingAttempt* listing = nullptr;  // likewise: of a KEYS or DBSIZE (listing.h)
};

// Runs a command that has `run` or `run_in_scope` inside the scope's transaction.
Result<Reply> run_inside(const Command& command, Args args, Scope& scope);
// Sends a request that is no part of the transaction. A fixed deadline allows only a brief wait.
node::Response call_beside(Scope& scope, node::Request request);

}  // namespace kahuna::gateway::redis
