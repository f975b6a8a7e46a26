// Carries out commands over keys: all of them at one moment, or none.
//
//   T1 what others write meanwhile makes it begin anew, as old as its first attempt, until its time is over;
//   T2 a command that ends with an error has written nothing, and the others are carried out, as between MULTI and
//      EXEC of Redis.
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

// The replies, in the order of the jobs. None: a watched key has changed. kOverloaded: others were faster in each
// attempt.
using Replies = std::optional<std::vector<Reply>>;
inline constexpr size_t kAttemptsMax = 1'000;
Result<Replies> execute(Suspend s, Cluster& cluster, std::span<const Job> jobs,
                        std::span<const Watched> watched = {}, size_t attempts_max = kAttemptsMax);

Result<std::vector<Watched>> watch(Suspend s, Cluster& cluster,
                                   std::span<const std::string_view> keys);

}  // namespace kahuna::gateway::redis
