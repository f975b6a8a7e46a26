// The pending lock requests of one connection. When the connection closes, their leaders are asked
// to remove them from the queues. Runs on one loop.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "kahuna/node/api/frontend_api.h"
#include "kahuna/node/api/withdrawal.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::gateway {

class LockWaits {
 public:
  void on_request(uint64_t id, const node::Request& request) {
    if (request.kind() != partition::kLock) return;
    if (partition::lock_wanted(request.command.body).wait_ms == 0) return;
    withdrawals_.insert_or_assign(id, node::withdrawal_of(request));
  }
  void on_answer(uint64_t id) {
    if (!withdrawals_.empty()) withdrawals_.erase(id);
  }
  bool empty() const { return withdrawals_.empty(); }

  // A withdrawal that fails is not repeated: a change of leaders empties the queue anyway.
  void withdraw_all(node::FrontendApi& service) {
    for (auto& [id, withdrawal] : std::exchange(withdrawals_, {}))
      service.ask(std::move(withdrawal), [](node::Response&&) {});
  }

 private:
  std::map<uint64_t, node::Request> withdrawals_;  // by the request's id
};

}  // namespace kahuna::gateway
