// How a front door asks the cluster from fibers: one request, or many at once, each until a deadline.
//
// Lives on the home loop, as long as its door.
#pragma once

#include <string_view>
#include <vector>

#include "kahuna/node/routing/router.h"
#include "runtime/fiber.h"

namespace kahuna::gateway {

class Requests {
 public:
  // `name`: of the door; its operations have ids of their own. Changes of leaders are waited out for `patience`.
  Requests(Host& its_host, Fibers& its_fibers, node::Service& its_service, std::string_view name,
           Duration patience)
      : host(its_host),
        fibers(its_fibers),
        service(its_service),
        router(host, service),
        patience_(patience),
        client_(host.random(name).next() | 1) {}

  // A write that has no id gets that of a new operation, so that it is executed once. Responses are
  // added to the fiber's charge.
  node::Response ask(Suspend s, node::Request request);
  // All at once; the answers are in the order of the requests.
  std::vector<node::Response> ask_all(Suspend s, std::vector<node::Request> requests,
                                      bool drops_values = false);

  OperationId next_operation() { return {client_, ++sequence_, service.watermark()}; }
  Time deadline() const { return host.clock->now() + patience_; }
  int64_t wall_ms() const { return host.clock->wall().nanos() / 1'000'000; }

  Host& host;
  Fibers& fibers;
  node::Service& service;
  node::Router router;

 private:
  void identify(node::Request& request);

  const Duration patience_;
  const uint64_t client_;
  uint64_t sequence_ = 0;
};

}  // namespace kahuna::gateway
