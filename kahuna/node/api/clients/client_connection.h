// The record of one client's connection, for admission and for operators. The connection's memory
// account owns it, so every request that is charged to that account finds it. Lives on one loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/counted.h"
#include "runtime/memory_budget.h"
#include "runtime/time.h"

namespace kahuna::node {

class UserState;  // user_limits.h

// The stage in which a request has spent most of its time.
enum class Wait : uint8_t { kAdmission, kUserLimit, kOtherClients, kLeader, kReplication, kRead };
std::string_view name_of(Wait wait);

struct ClientConnection : Counted {
  struct Totals {
    uint64_t requests = 0, bytes = 0;
    uint64_t work_us = 0;  // estimated (admission/demand.h)
  };
  // A request of the connection that took long. The frontend's report of it takes this note.
  struct SlowStep {
    Time began;
    std::string key;
    Wait wait = Wait::kRead;
  };

  // Null for an account of the node itself.
  static ClientConnection* of(const MemoryAccount* account) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-static-cast-downcast): only Connections sets it
    return account ? static_cast<ClientConnection*>(account->connection.get()) : nullptr;
  }

  uint64_t id = 0;  // unique on its node
  std::string_view protocol;
  std::string address, name;
  std::string user;                       // empty: anonymous
  uint64_t user_hash = 0;                 // 0: anonymous
  std::shared_ptr<UserState> user_state;  // null: anonymous
  Totals totals;
  Time last_large_response;  // RTR5 of ../../client/router.h
  std::vector<SlowStep> slow_steps;
};

}  // namespace kahuna::node
