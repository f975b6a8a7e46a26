#include "kahuna/gateway/redis/server.h"

#include <utility>

#include "kahuna/gateway/redis/clients.h"
#include "kahuna/gateway/redis/connection.h"
#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/gateway/redis/sentinel_port.h"
#include "kahuna/gateway/server/server.h"

namespace kahuna::gateway::redis {
namespace {

// The node may call these after the port has closed.
void serve_other_nodes(const std::shared_ptr<ServerContext>& shared) {
  node::FrontendChannel& channel = shared->cluster.service.frontends();
  channel.serve_redis = [weak = std::weak_ptr(shared)](node::Call&& call) {
    const std::shared_ptr<ServerContext> context = weak.lock();
    if (!context) return call.done({.error = {ErrorCode::kClosed, "the node is stopping"}});
    if (call.request.kind() == node::kRedisNoticeRequest)
      context->notices.serve(std::move(call));
    else if (call.request.kind() == node::kRedisWaitRequest)
      context->waiters.serve(std::move(call));
    else if (call.request.kind() == node::kRedisFollowRequest)
      context->follow.serve(std::move(call));
    else
      context->executor.serve(std::move(call));
  };
  channel.on_collection = [weak = std::weak_ptr(shared)](const std::string& key) {
    if (const auto context = weak.lock()) context->waiters.on_written(key);
  };
}

}  // namespace

ServerContext::ServerContext(Host& host, Fibers& fibers, node::FrontendApi& service,
                             const http::Limits& its_limits, std::shared_ptr<PortState> its_port)
    : cluster(host, fibers, service, its_port->leader_timeout,
              its_port->counters.at(service.view().loop())),
      port(std::move(its_port)),
      commands(service.view().agreed_clock()),
      sentinel_commands(sentinel_port_commands(commands)),
      seen(host.random("redis reads").next()),
      limits(its_limits),
      began(host.clock->now()) {
  port->loops |= uint64_t{1} << service.view().loop();
  notices.on(Notice::kCursor, [this](Unpacker& in, Packer&) {
    const uint64_t cursor = in.number();
    port->cursors.add(cursor, std::string(in.text()));
  });
  notices.on(Notice::kFindCursor, [this](Unpacker& in, Packer& out) {
    if (const auto key = port->cursors.find(in.number())) out.text(*key);
  });
  notices.on(Notice::kForgetScripts, [this](Unpacker&, Packer&) { port->scripts.clear(); });
  const auto list_clients = [this](Unpacker&, Packer& out) {
    for (const auto& [id, client] : clients) out.bytes += describe(*client);
  };
  notices.on(Notice::kClients, list_clients, &port->loops);
  const auto close_misled = [this](Unpacker&, Packer&) {
    for (const auto& [id, client] : clients)
      if (client->has_seen_cut_off) client->subscriber->close();
  };
  notices.on(Notice::kMajorityIsBack, close_misled, &port->loops);
  serve_kills(*this);
}

node::Meter::Begun ServerContext::begin(const Command* command) {
  node::Meter& meter = cluster.service.meter();
  node::Meter::Operation*& its = counted[command];
  if (!its) {
    its = &meter.operation("redis", command ? command->name : "refused");
    its->may_last |= command && command->timeout_at != 0;
  }
  return meter.begin(*its);
}

void ServerContext::close_clients() {
  for (const auto& [id, client] : clients) client->subscriber->close();
}

Client* ServerContext::client_of(const Scope& scope) {
  const auto found = clients.find(scope.client);
  return found == clients.end() ? nullptr : found->second;
}

RedisPorts::RedisPorts(SentinelOptions sentinel, Duration leader_timeout, size_t cache_bytes)
    : port_(std::make_shared<PortState>(cache_bytes)) {
  port_->leader_timeout = leader_timeout;
  port_->sentinel.options = std::move(sentinel);
}

node::OpenFrontend RedisPorts::open(Address listen, http::Limits limits, bool is_sentinel) const {
  SentinelOptions& options = port_->sentinel.options;
  Address& advertised = is_sentinel ? options.own_advertise : options.advertise;
  if (advertised.host.empty()) advertised.host = listen.host;
  return [listen = std::move(listen), limits = http::for_all_loops(std::move(limits)), port = port_,
          is_sentinel,
          &advertised](Host& host, Fibers& fibers,
                       node::FrontendApi& service) -> Result<std::unique_ptr<node::Frontend>> {
    std::weak_ptr<ServerContext>& of_loop = port->contexts.at(service.view().loop());
    if (is_sentinel && of_loop.expired())
      return fail(ErrorCode::kClosed, "the Redis port is closed");
    const auto factory = [&](const http::Limits& its) -> http::MakeProtocol {
      const auto context = is_sentinel
                               ? of_loop.lock()
                               : std::make_shared<ServerContext>(host, fibers, service, its, port);
      of_loop = context;
      context->cluster.owner = context;
      serve_other_nodes(context);
      return [context, is_sentinel](http::Transport& transport, std::string_view, bool is_refused) {
        return std::make_unique<Connection>(transport, *context, is_refused, is_sentinel);
      };
    };
    auto opened = http::serve(host, listen, factory, http::charged_to(service, "redis", limits));
    if (opened && service.view().loop() == 0) {
      if (!is_sentinel) port->number = (*opened)->address().port;
      const std::scoped_lock lock(port->sentinel.mutex);
      if (advertised.port == 0) advertised.port = (*opened)->address().port;
    }
    return http::on_every_loop(std::move(opened));
  };
}

}  // namespace kahuna::gateway::redis
