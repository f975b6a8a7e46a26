#include "kahuna/gateway/etcd/frontend.h"

#include <set>

#include "kahuna/gateway/etcd/context.h"
#include "kahuna/gateway/etcd/members.h"
#include "kahuna/gateway/etcd/site.h"
#include "kahuna/gateway/server/server.h"

namespace kahuna::gateway::etcd {
namespace {

http::Limits fitted_for_etcd(http::Limits limits) {
  // Each waiting lock holds a stream, and the Go client ends every watch stream with a reset.
  limits.streams_max = limits.resets_per_second = 16'384;
  limits.resets_max = 2 * limits.streams_max;
  limits.running_bytes = 2048;  // calls have no fibers
  // The Go client 3.5.0 sends a malformed :authority.
  limits.checks_http2_headers = false;
  return limits;
}

class EtcdFrontend final : public node::Frontend {
 public:
  EtcdFrontend(Host& host, node::FrontendApi& service, const Options& options)
      : context_(host, service, options),
        ports_(http::make_ports(
            host, fitted_for_etcd(http::charged_to(service, "etcd", options.limits)))) {}

  Result<> open() {
    RETURN_IF_ERROR(ports_->open(context_.options.listen, make_site(context_, {})));
    announce(context_, address());
    context_.start([this] { follow_directory(); });
    return {};
  }
  Address address() const override { return ports_->address(); }
  bool make_room() override { return ports_->make_room(); }
  void close(Callback<void()> done) override {
    context_.is_closing = true;
    ports_->close(std::move(done));
  }

 private:
  void follow_directory() {
    const auto& wanted = context_.directory.ports();
    std::erase_if(failed_, [&](uint16_t port) { return !wanted.contains(port); });
    std::erase_if(opened_, [&](const auto& each) {
      if (wanted.contains(each.first) && wanted.at(each.first) == each.second) return false;
      ports_->shut(each.first + context_.options.port_offset);
      return true;
    });
    for (const auto& [port, name] : wanted) {
      if (opened_.contains(port)) continue;
      if (const Result<> opened = open_port({name, port}))
        opened_[port] = name;
      else if (failed_.insert(port).second && context_.options.on_warning)
        context_.options.on_warning(
            "keyspace-port",
            "the keyspace '" + name + "' has no port on this node: " + opened.error().text);
    }
  }

  Result<> open_port(const PortBinding& binding) {
    const int port = binding.port + context_.options.port_offset;
    if (port > UINT16_MAX)
      return fail(ErrorCode::kInvalid, "its port plus --etcd-port-offset exceeds 65535");
    return ports_->open({address().host, uint16_t(port)}, make_site(context_, binding));
  }

  ServerContext context_;
  const std::unique_ptr<http::Ports> ports_;
  std::map<uint16_t, std::string> opened_;  // by the port without its offset
  std::set<uint16_t> failed_;
};

}  // namespace

node::OpenFrontend open_etcd(Options options) {
  options.limits = http::for_all_loops(std::move(options.limits));
  return [options = std::move(options)](
             Host& host, Fibers&,
             node::FrontendApi& service) -> Result<std::unique_ptr<node::Frontend>> {
    auto made = std::make_unique<EtcdFrontend>(host, service, options);
    RETURN_IF_ERROR(made->open());
    return http::on_every_loop(std::move(made));
  };
}

}  // namespace kahuna::gateway::etcd
