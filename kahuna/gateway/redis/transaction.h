// Runs units as one atomic transaction.
//
//   RT1 after a conflict the transaction retries with the age of its first attempt, until its
//       deadline;
//   RT2 a command with an error reply has written nothing, unless it is a script. The other commands
//       still run, as in Redis' MULTI;
//   RT3 a unit that passes a limit has no effect, and the transaction runs again without it;
//   RT4 a unit with a receipt takes effect once, whichever node runs it and however often.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "kahuna/gateway/redis/cluster.h"
#include "kahuna/gateway/redis/unit.h"

namespace kahuna::gateway::redis {

// A unit in a transaction.
struct Execution {
  const Unit* unit = nullptr;
  OperationId receipt;   // client 0: it has none
  bool again = false;    // it may have run before
  bool may_last = true;  // false: a slow script ends early, and leaves no result
  // kOverloaded: every attempt met a conflict.
  std::optional<Result<Outcome>> result;
};

inline constexpr size_t kAttemptsMax = 1'000;
struct TransactionSettings {
  Time deadline;
  size_t attempts_max = kAttemptsMax;
  // The first key of all units, if they come from its queue (executor.h). It stores their receipts.
  std::string_view anchor;
};
void execute(Suspend s, ServerContext& context, std::span<Execution* const> all,
             const TransactionSettings& settings);
// Runs one unit on this node.
Result<Outcome> execute(Suspend s, ServerContext& context, const Unit& unit,
                        size_t attempts_max = kAttemptsMax);

Result<std::vector<Watched>> watch(Suspend s, Cluster& cluster, int database,
                                   std::span<const std::string_view> keys);

}  // namespace kahuna::gateway::redis
