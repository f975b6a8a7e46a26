// Sends the requests of a transaction that this node runs itself, through its Router. Lives on one loop.
#pragma once

#include <algorithm>
#include <functional>
#include <utility>

#include "kahuna/node/client/router.h"
#include "kahuna/txn/request_sender.h"

namespace kahuna::node {

class ReadGroups;

// The same request and response in the node's types and in those of clients. The request gets no operation id.
Request request_of(txn::Request request);
Result<txn::Reply> reply_of(Response&& response);

class RouterSender final : public txn::RequestSender {
 public:
  // `operation`: the client's id, which every write carries. `own`: the ids for sequence values, which each
  // attempt takes again. Requests end at the deadline. `router` outlives this.
  RouterSender(Router& router, RandomStream random, OperationId operation,
               std::function<OperationId()> own, Timestamp observed, Time deadline, bool ephemeral)
      : router_(router),
        random_(random),
        operation_(operation),
        own_(std::move(own)),
        observed_(observed),
        deadline_(deadline),
        ephemeral_(ephemeral) {}

  void ask(txn::Request request, Callback<void(Result<txn::Reply>)> done) override;
  uint64_t draw() override { return random_.next(); }
  // Later writes are ordered after that timestamp.
  void observe(Timestamp time) { observed_ = std::max(observed_, time); }
  void extend_deadline(Time until) { deadline_ = std::max(deadline_, until); }
  // From now on a write that meets a lock is refused, and does not wait (request.h, kNoWait).
  void refuse_to_wait() { is_no_wait_ = true; }

  std::shared_ptr<MemoryCharge> charge;  // for the responses; may be null
  RetryLimits limits;
  bool inspects = false, takes_headers = false;  // as in Request

 private:
  bool joins_a_group(const Request& request);

  Router& router_;
  RandomStream random_;
  const OperationId operation_;
  const std::function<OperationId()> own_;
  Timestamp observed_;
  Time deadline_;
  const bool ephemeral_;
  bool is_no_wait_ = false;
  std::shared_ptr<ReadGroups> groups_;  // null: no read has joined one
  Time turn_;                           // of the last request
  size_t requests_of_turn_ = 0;
};

}  // namespace kahuna::node
