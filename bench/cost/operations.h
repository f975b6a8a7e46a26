// The operations whose cost is counted.
#pragma once

#include <span>

#include "bench/cost/redis_connection.h"
#include "kahuna/client/client.h"

namespace kahuna::cost {

inline constexpr size_t kClients = 64;
inline constexpr size_t kPartitions = 16;

// kAll spreads the leaders and counts all servers. With the others, the first server leads every
// partition and takes every request, and one server counts.
enum class Role { kAll, kLeader, kFollower };

struct Operation;

// One execution of an operation, by client `number % kClients`.
struct Call {
  const Operation& operation;
  size_t round;   // 0 is the warm-up, 1 is counted; both use the same keys
  size_t number;  // below Operation::calls
  Host& host;
  client::Client& client;
  RedisConnection& redis;
};

using Step = Result<> (*)(Suspend, const Call&);

struct Operation {
  const char* name;
  size_t calls;            // in one round; a multiple of kClients
  Step run;                // checks its replies
  Step verify = nullptr;   // checks the stored effect of a counted call
  Step prepare = nullptr;  // a round before the warm-up; null: `run`
  size_t value_bytes = 128;
  Role role = Role::kAll;  // unless the command line names one server
};

std::span<const Operation> operations();

}  // namespace kahuna::cost
