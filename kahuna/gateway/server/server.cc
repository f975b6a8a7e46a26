#include "kahuna/gateway/server/server.h"

#include <map>
#include <set>
#include <utility>

#include "kahuna/gateway/server/json_response.h"
#include "kahuna/node/admission/connections.h"
#include "kahuna/node/api/frontend_api.h"
#include "kahuna/node/auth/gate.h"
#include "net/codec/grpc/frames.h"
#include "net/codec/grpc/responder.h"
#include "net/codec/http/connection.h"
#include "net/codec/http/h1_protocol.h"
#include "net/codec/http/h2.h"
#include "runtime/probe.h"
#include "runtime/timer.h"

namespace kahuna::gateway::http {
namespace {

// Only a connection that was idle for so long makes room for another.
constexpr Duration kIdleMin = Duration::seconds(5);
// No method of HTTP/1.1 begins so.
constexpr std::string_view kHttp2 = "PRI ";

void refuse_for_memory(Response& response, bool is_grpc, const Error& error) {
  if (!is_grpc) return refuse(response, error);
  const grpc::Code code = error.code == ErrorCode::kOverloaded ? grpc::Code::kUnavailable
                          : error.code == ErrorCode::kTooLarge ? grpc::Code::kResourceExhausted
                                                               : grpc::Code::kUnauthenticated;
  grpc::refuse(response, code, error.text);
}

std::optional<Duration> timeout_of(const Head& head) {
  const std::string_view of_grpc = head["grpc-timeout"];
  return of_grpc.empty() ? grpc::parse_connect_timeout(head["connect-timeout-ms"])
                         : grpc::parse_timeout(of_grpc);
}

void note_client(const Head& head) {
  constexpr size_t kNameBytesMax = 64;
  node::ClientConnection* connection = node::ClientConnection::of(head.charge->client());
  if (!connection || !connection->name.empty()) return;
  connection->name = head["user-agent"].substr(0, kNameBytesMax);
  std::ranges::replace_if(connection->name, [](char c) { return c < ' ' || c > '~'; }, '?');
}

ProtocolFactory http_factory(Clock& clock, std::unique_ptr<Site> site) {
  return [&clock, site = std::shared_ptr<Site>(std::move(site))](const Limits& its) {
    return [site,
            context = ServerContext{*site, its, clock, refuse_for_memory, timeout_of, note_client}](
               Transport& transport, std::string_view first,
               bool is_refused) -> std::unique_ptr<Protocol> {
      if (first.size() < kHttp2.size() && kHttp2.starts_with(first)) return nullptr;
      if (!first.starts_with(kHttp2))
        return std::make_unique<H1Protocol>(transport, context, is_refused);
      ServerContext own = context;
      if (transport.account()) own.waiting_account = context.limits.open_account();
      return std::make_unique<H2Protocol>(transport, own, is_refused);
    };
  };
}

class Server final : public Ports {
 public:
  Server(Host& host, Limits limits) : host_(host), limits_(std::move(limits)) {}

  Result<> listen(const Address& address, const ProtocolFactory& factory) {
    auto port = std::make_shared<const Port>(Port{limits_, factory(limits_)});
    ASSIGN_OR_RETURN(auto listener,
                     host_.network->listen(address, [this, port](std::unique_ptr<Stream> stream) {
                       accept(port, std::move(stream));
                     }));
    const Address bound = listener->address();
    if (ports_.empty()) address_ = bound;
    ports_[bound.port] = {std::move(port), std::move(listener)};
    return {};
  }
  Address address() const override { return address_; }
  bool make_room() override { return count_.value() < connections_max() || evict_idle(); }

  Result<> open(const Address& address, std::unique_ptr<Site> site) override {
    if (ports_.size() > limits_.connections_max / 2)
      return fail(ErrorCode::kOverloaded, "too many ports are open; raise the limit of open files");
    return listen(address, http_factory(*host_.clock, std::move(site)));
  }

  void shut(uint16_t port) override {
    const auto ended = ports_.extract(port);
    for (auto& [id, client] : connections_)
      if (ended && client.port == ended.mapped().port) client.connection->close();
  }

  void close(Callback<void()> done) override {
    for (auto& [number, opened] : ports_) opened.listener.reset();
    closed_ = std::move(done);
    for (auto& [id, client] : connections_) client.connection->close();
    notify_closed();
  }

 private:
  struct Opened {
    std::shared_ptr<const Port> port;
    std::unique_ptr<Listener> listener;
  };
  struct Client {
    std::shared_ptr<const Port> port;
    std::unique_ptr<Connection> connection;
    SharedCount::Unit counted;
    bool is_refused = false;
  };

  void accept(const std::shared_ptr<const Port>& port, std::unique_ptr<Stream> stream) {
    const bool is_refused = !make_room();
    if (is_refused && !std::exchange(was_crowded_, true) && limits_.on_crowded) report_crowded();
    if (is_refused && !make_room_for_refusal()) return;  // closes it
    // A refused connection lingers. If it took room, clients that retry would keep the port full.
    const bool takes_room = !is_refused;
    const uint64_t id = next_++;
    connections_[id] = {port,
                        std::make_unique<Connection>(host_, std::move(stream), *port, is_refused,
                                                     [this, id] { drop(id); }),
                        takes_room ? count_.add() : nullptr, is_refused};
    if (is_refused) refused_ids_.insert(id);
  }

  void report_crowded() {
    if (!host_.loops || host_.loops->self() == 0) return limits_.on_crowded();
    was_crowded_ = host_.loops->post(0, [report = limits_.on_crowded] { report(); });
  }

  // The oldest refused connection gives way, since the new one may be a health check.
  bool make_room_for_refusal() {
    if (refused_ids_.size() < refused_max()) return true;
    if (refused_ids_.empty()) return false;
    connections_.erase(refused_ids_.extract(refused_ids_.begin()).value());
    return true;
  }

  // Each further port takes the descriptor of a connection.
  size_t connections_max() const { return limits_.connections_max - (ports_.size() - 1); }

  // This loop's share.
  size_t refused_max() const {
    const size_t loops = host_.loops ? host_.loops->count() : 1;
    return (limits_.refused_max + loops - 1) / loops;
  }

  bool evict_idle() {
    const Time now = host_.clock->now();
    if (now < room_at_) return false;
    auto oldest = connections_.end();
    for (auto it = connections_.begin(); it != connections_.end(); ++it) {
      const bool is_older =
          oldest == connections_.end() ||
          it->second.connection->last_input() < oldest->second.connection->last_input();
      if (!it->second.is_refused && it->second.connection->is_idle() && is_older) oldest = it;
    }
    const Time since = oldest == connections_.end() ? now : oldest->second.connection->last_input();
    if (since + kIdleMin > now) {
      room_at_ = since + kIdleMin;
      return false;
    }
    SOMETIMES(idle_http_connection_makes_room);
    connections_.erase(oldest);
    return true;
  }

  // Runs in a later turn: the connection may be in the middle of a call.
  void drop(uint64_t id) {
    host_.scheduler->post(lifetime_.guard([this, id] {
      connections_.erase(id);
      refused_ids_.erase(id);
      notify_closed();
    }));
  }

  void notify_closed() {
    if (!closed_ || !connections_.empty()) return;
    host_.scheduler->post(std::exchange(closed_, {}));
  }

  Host& host_;
  const Limits limits_;
  const SharedCount count_ = limits_.connections.value_or(SharedCount());
  std::set<uint64_t> refused_ids_;  // of this loop
  bool was_crowded_ = false;
  std::map<uint16_t, Opened> ports_;
  std::map<uint64_t, Client> connections_;
  uint64_t next_ = 1;
  Time room_at_;  // no connection can make room before
  Address address_;
  Callback<void()> closed_;
  Lifetime lifetime_;
};

}  // namespace

Result<std::unique_ptr<node::Frontend>> serve(Host& host, const Address& listen,
                                              const ProtocolFactory& factory, Limits limits) {
  auto server = std::make_unique<Server>(host, limits);
  RETURN_IF_ERROR(server->listen(listen, factory));
  return server;
}

Result<std::unique_ptr<node::Frontend>> serve_http(Host& host, const Address& listen,
                                                   std::unique_ptr<Site> site, Limits limits) {
  return serve(host, listen, http_factory(*host.clock, std::move(site)), std::move(limits));
}

std::unique_ptr<Ports> make_ports(Host& host, Limits limits) {
  return std::make_unique<Server>(host, limits);
}

Limits charged_to(node::FrontendApi& service, std::string_view protocol, Limits limits) {
  limits.list_connection = [&service, protocol](const CountedPtr<MemoryAccount>& account,
                                                const Address& peer, Callback<void()> close) {
    return service.connections().open(account, protocol, peer, std::move(close));
  };
  limits.open_account = [&service] {
    using Kind = MemoryAccount::Kind;
    const bool has_users = service.gate().has_users();
    return make_counted<MemoryAccount>(service.budget(),
                                       has_users ? Kind::kBeforeSignIn : Kind::kSignedIn);
  };
  return limits;
}

Result<std::unique_ptr<node::Frontend>> on_every_loop(
    Result<std::unique_ptr<node::Frontend>> opened) {
  if (opened) (*opened)->runs_on_every_loop = true;
  return opened;
}

Limits for_all_loops(Limits limits) {
  limits.connections.emplace();
  return limits;
}

node::OpenFrontend open_http(Address listen, MakeSite make_site, Limits limits) {
  return [listen = std::move(listen), make_site = std::move(make_site),
          limits = for_all_loops(std::move(limits))](Host& host, Fibers& fibers,
                                                     node::FrontendApi& service) {
    return on_every_loop(serve_http(host, listen, make_site(host, fibers, service),
                                    charged_to(service, "http", limits)));
  };
}

}  // namespace kahuna::gateway::http
