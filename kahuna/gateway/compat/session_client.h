// How a session asks the cluster: each request has a deadline of its own, and its writes are one operation.
#pragma once

#include "kahuna/gateway/compat/cluster.h"
#include "kahuna/txn/asks.h"

namespace kahuna::gateway::compat {

class SessionClient final : public txn::Asks {
 public:
  // `cluster` outlives it. Only the commit and the release of locks go on after `until`.
  SessionClient(Cluster& cluster, OperationId operation, bool ephemeral, Time until = Time::max())
      : cluster_(cluster),
        operation_(operation),
        ephemeral_(ephemeral),
        until_(until),
        random_(cluster.host.random("session", operation.sequence)) {}
  void ask(txn::Request request, Callback<void(Result<txn::Reply>)> done) override;
  uint64_t draw() override { return random_.next(); }
  // Its commits are carried out whoever has locked their keys: only of ephemeral ones.
  void pass_locks() { passes_locks_ = true; }

  std::shared_ptr<MemoryCharge> charge;  // for the data that is read; may be null

 private:
  Cluster& cluster_;
  const OperationId operation_;
  const bool ephemeral_;
  const Time until_;
  RandomStream random_;
  bool passes_locks_ = false;
};

}  // namespace kahuna::gateway::compat
