// Executes commands on keys as one atomic transaction.
//
//   RT1 after a conflict the transaction retries with the age of its first attempt, until its
//       deadline;
//   RT2 a command that fails has written nothing, and the others still run, as in Redis' MULTI.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/gateway/redis/cluster.h"
#include "kahuna/gateway/redis/command.h"
#include "kahuna/gateway/redis/txn_database.h"

namespace kahuna::gateway::redis {

struct Job {
  const Command* command;  // that has `run`
  Args args;
};

// A key that must not change before EXEC.
struct Watched {
  std::string key;
  KeyState state;
};

// The replies, in the order of the jobs. None: a watched key has changed. kOverloaded: every
// attempt met a conflict.
using Replies = std::optional<std::vector<Reply>>;
inline constexpr size_t kAttemptsMax = 1'000;
Result<Replies> execute(Suspend s, Cluster& cluster, std::span<const Job> jobs,
                        std::span<const Watched> watched = {}, size_t attempts_max = kAttemptsMax);

Result<std::vector<Watched>> watch(Suspend s, Cluster& cluster,
                                   std::span<const std::string_view> keys);

}  // namespace kahuna::gateway::redis
