// A node as its own client: transactions that it holds itself ask whoever leads a key by this.
// Lives on the home loop.
#pragma once

#include <algorithm>
#include <functional>
#include <utility>

#include "kahuna/node/routing/router.h"
#include "kahuna/txn/asks.h"

namespace kahuna::node {

class RouterSender final : public txn::Asks {
 public:
  // `operation`: the client's, which every write carries. `own`: for values of sequences, which are taken anew
  // each time. What is asked ends at the deadline. `router` outlives this.
  RouterSender(Router& router, RandomStream random, OperationId operation,
             std::function<OperationId()> own, Timestamp heard, Time deadline, bool ephemeral)
      : router_(router),
        random_(random),
        operation_(operation),
        own_(std::move(own)),
        heard_(heard),
        deadline_(deadline),
        ephemeral_(ephemeral) {}

  void ask(txn::Request request, Callback<void(Result<txn::Reply>)> done) override;
  uint64_t draw() override { return random_.next(); }
  // What is written from now on comes after that time.
  void hear(Timestamp time) { heard_ = std::max(heard_, time); }
  // From now on a write that meets somebody's lock is not done, and does not wait for it (request.h, kNoWait).
  void refuse_to_wait() { is_impatient_ = true; }
  // From now on each write is an operation of its own.
  void use_own_ids() { has_own_ids_ = true; }

  std::shared_ptr<MemoryCharge> charge;  // for the responses; may be null

 private:
  Router& router_;
  RandomStream random_;
  const OperationId operation_;
  const std::function<OperationId()> own_;
  Timestamp heard_;
  const Time deadline_;
  const bool ephemeral_;
  bool is_impatient_ = false, has_own_ids_ = false;
};

}  // namespace kahuna::node
