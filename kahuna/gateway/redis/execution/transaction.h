// The units of Redis in the node's runner (kahuna/node/transactions/runner/runner.h).
//
//   RT1 a slow script leaves its batch, and runs beside the queue;
//   RT2 a command with an error reply has written nothing, unless it is a script. The other commands
//       still run, as in Redis' MULTI;
//   RT3 a unit that passes a limit has no effect, and the transaction runs again without it;
//   RT4 only a unit that runs alone on its client's node has a deadline that grows. A leader
//       returns a unit that turns out large, without any effect;
//   RT5 a unit on its client's node waits in queues until the client leaves. A forwarded unit
//       leaves them after half of its time, so that a commit has the other half;
//   RT6 messages leave after the commit. So a divisible unit ends before a write that follows one.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "kahuna/gateway/redis/cluster/cluster.h"
#include "kahuna/gateway/redis/cluster/unit.h"
#include "kahuna/node/transactions/runner/runner.h"

namespace kahuna::gateway::redis {

class Execution final : public node::TxnUnit {
 public:
  // `its_unit` lives until `its_done` runs, or the node ends.
  Execution(ServerContext& its_context, const Unit& its_unit, Time until,
            Callback<void(Result<Outcome>)> its_done);

  Result<node::AttemptEnd> attempt(node::Batch& batch) override;
  void replay(Suspend s, const txn::Committed& first) override;
  void fail(Error error) override { done(kahuna::fail(std::move(error))); }
  void abort(std::string reason, bool /*is_recorded*/) override {
    fail({ErrorCode::kOverloaded, reason + "; nothing was done"});
  }
  void time_out(std::string reason) override;
  bool wait_longer(Time now) override;

  const std::shared_ptr<ServerContext> context;
  const Unit& unit;
  Callback<void(Result<Outcome>)> done;
  const Time first_deadline;
  std::shared_ptr<const MemoryCharge> client;  // abandoned when it leaves; null: it is forwarded
  bool is_large = false;                       // in an earlier attempt
  bool is_forwarded = false;                   // to the queue of a leader
  bool may_move = false;                       // EXE4
  NodeId origin;                               // of a pipeline in the common queue
  bool again = false;                          // it may have run before
  size_t attempts = 0;                         // as the first unit of its batch
};

// Runs one unit on this node. The fiber's charge is abandoned when its client leaves.
Result<Outcome> execute(Suspend s, ServerContext& context, const Unit& unit, bool may_move = false);

}  // namespace kahuna::gateway::redis
