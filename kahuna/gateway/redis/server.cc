#include "kahuna/gateway/redis/server.h"

#include <utility>

#include "kahuna/gateway/redis/connection.h"
#include "kahuna/gateway/redis/context.h"
#include "kahuna/gateway/server/server.h"

namespace kahuna::gateway::redis {
namespace {

// Clients read cursors as numbers with a sign. Its upper half differs between nodes.
uint64_t first_cursor(const Host& host) {
  constexpr int kCounterBits = 32;
  return host.random("redis cursors").next() >> (kCounterBits + 1) << kCounterBits;
}

}  // namespace

ServerContext::ServerContext(Host& host, Fibers& fibers, node::Service& service,
                             const http::Limits& its_limits, std::shared_ptr<PortState> its_port)
    : cluster(host, fibers, service),
      port(std::move(its_port)),
      commands(*host.clock, port->scripts),
      seen(host.random("redis reads").next()),
      limits(its_limits),
      began(host.clock->now()) {}

node::Meter::Begun ServerContext::begin(const Command* command) {
  node::Meter& meter = cluster.service.meter();
  node::Meter::Operation*& its = counted[command];
  if (!its) its = &meter.operation("redis", command ? command->name : "refused");
  return meter.begin(*its);
}

node::OpenFrontend open_redis(Address listen, http::Limits limits) {
  return
      [listen = std::move(listen), limits = http::for_all_loops(std::move(limits)),
       port = std::make_shared<PortState>()](Host& host, Fibers& fibers, node::Service& service) {
        if (service.loop() == 0) port->cursors.begin_at(first_cursor(host));
        const auto factory = [&](const http::Limits& its) -> http::MakeProtocol {
          const auto context = std::make_shared<ServerContext>(host, fibers, service, its, port);
          return [context](http::Transport& transport, std::string_view, bool is_refused) {
            return std::make_unique<Connection>(transport, *context, is_refused);
          };
        };
        return http::on_every_loop(
            http::serve(host, listen, factory, http::charged_to(service, limits)));
      };
}

}  // namespace kahuna::gateway::redis
