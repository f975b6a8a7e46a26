// Sends a unit to the runner at the leader of its anchor: its most contended key, or else its first.
// A unit on strings without a contended key runs on its client's node.
//
//   EXE1 the place of a unit decides only its speed. Its transaction is valid on any node;
//   EXE2 a unit that is sent again keeps its anchor, and so takes effect once;
//   EXE3 the leader's response names the unit's most contended key, for the next units;
//   EXE4 a unit without a contended key moves to the queue of its first conflict, once and under a
//        new id. Otherwise a sudden burst on one key would need a commit for each unit.
//
// Each loop has one.
#pragma once

#include <memory>
#include <string>

#include "kahuna/gateway/redis/execution/transaction.h"

namespace kahuna::gateway::redis {

// EXPIREAT needs the members' time of day, which a node knows once another one has answered.
Result<> await_time_of_day(Suspend s, ServerContext& context);

// Runs a unit at the right place, and publishes its messages. `key` takes the place of its first key.
Result<Replies> submit(Suspend s, ServerContext& context, const Unit& unit,
                       std::string_view key = {});

class Executor {
 public:
  explicit Executor(ServerContext& context);

  // Of node::kRedisRunRequest and node::kRedisReadRequest.
  void serve(node::Call&& call);

 private:
  struct Pending;
  using Shared = std::shared_ptr<Pending>;

  void enqueue(const Shared& pending);
  void finish(Pending& pending, Result<Outcome> result);

  ServerContext& context_;
};

}  // namespace kahuna::gateway::redis
