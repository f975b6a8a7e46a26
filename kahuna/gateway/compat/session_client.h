// A session's client of the cluster. Each request has its own deadline, and all writes share one
// operation id.
#pragma once

#include "kahuna/gateway/compat/cluster.h"
#include "kahuna/txn/request_sender.h"

namespace kahuna::gateway::compat {

class SessionClient final : public txn::RequestSender {
 public:
  // `cluster` outlives it. Only the commit and the release of locks continue after `until`.
  SessionClient(Cluster& cluster, OperationId operation, bool ephemeral, Time until = Time::max())
      : cluster_(cluster),
        operation_(operation),
        ephemeral_(ephemeral),
        until_(until),
        random_(cluster.host.random("session", operation.sequence)) {}
  void ask(txn::Request request, Callback<void(Result<txn::Reply>)> done) override;
  uint64_t draw() override { return random_.next(); }
  void extend(Time until) { until_ = until; }
  // Makes its commits ignore locks. Only for ephemeral keys.
  void pass_locks() { passes_locks_ = true; }
  // Even older transactions wait for a firm lock, with their intents. So the session's reads abort these from now on.
  void on_firm_lock() { is_oldest_ = true; }

  std::shared_ptr<MemoryCharge> charge;  // for the data that is read; may be null

 private:
  Cluster& cluster_;
  const OperationId operation_;
  const bool ephemeral_;
  Time until_;
  RandomStream random_;
  bool passes_locks_ = false, is_oldest_ = false;
};

}  // namespace kahuna::gateway::compat
