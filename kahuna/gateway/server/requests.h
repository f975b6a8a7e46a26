// A frontend's client of the cluster, for fibers. It sends one request or many, with a deadline.
//
// Runs on one loop, and lives as long as its frontend.
#pragma once

#include <string_view>
#include <vector>

#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/client/router.h"
#include "runtime/fiber.h"

namespace kahuna::gateway {

class Requests {
 public:
  // `name` selects the random stream of the operation ids. Requests wait out leader changes for
  // `timeout`.
  Requests(Host& its_host, Fibers& its_fibers, node::FrontendApi& its_service,
           std::string_view name, Duration timeout)
      : host(its_host),
        fibers(its_fibers),
        service(its_service),
        router(host, service),
        timeout_(timeout),
        ids_(host, name) {}

  // A write that has no id gets that of a new operation, so that it runs at most once. Responses
  // are added to the fiber's charge.
  node::Response call(Suspend s, node::Request request, Duration extra_time = {}) {
    identify(request);
    return router.call(s, std::move(request), deadline() + extra_time, s.charge());
  }
  // All at once; the responses are in the order of the requests.
  std::vector<node::Response> call_all(Suspend s, std::vector<node::Request> requests,
                                       bool drops_values = false) {
    for (node::Request& request : requests) identify(request);
    std::shared_ptr<MemoryCharge> charge = s.charge();
    if (drops_values && charge) {
      const CountedPtr<MemoryAccount> client = charge->account();
      charge = std::make_shared<MemoryCharge>();
      charge->set_client(client);
    }
    return router.call_all(s, std::move(requests), deadline(), charge, drops_values);
  }

  OperationId next_operation() { return ids_.next(service.view().watermark()); }
  Time deadline() const { return host.clock->now() + timeout_; }
  int64_t wall_ms() const { return service.view().agreed_clock().wall().nanos() / 1'000'000; }

  Host& host;
  Fibers& fibers;
  node::FrontendApi& service;
  node::Router router;

 private:
  void identify(node::Request& request) {
    OperationId& id = request.command.operation;
    if (id.client == 0 && service.handlers().writes(request.kind())) id = next_operation();
  }

  const Duration timeout_;
  node::OperationIds ids_;
};

}  // namespace kahuna::gateway
