// Listens on TCP ports, accepts connections, and passes their HTTP requests to a site.
//
//   SV1 HTTP/1.1 and HTTP/2 share a port, and the first bytes select the version;
//   SV2 input that is not HTTP, or is ambiguous, is refused, and its connection ends;
//   SV3 at the connection limit, the connection that was idle longest is closed. If none is idle,
//       new clients are refused, except for a health check or the metrics over HTTP/1.1.
#pragma once

#include <functional>
#include <memory>

#include "kahuna/node/api/frontend.h"
#include "net/codec/http/exchange.h"
#include "net/codec/http/limits.h"
#include "net/codec/http/protocol.h"
#include "runtime/host.h"

namespace kahuna::gateway::http {

using MakeSite =
    std::function<std::unique_ptr<Site>(Host& host, Fibers& fibers, node::FrontendApi& service)>;

// `limits`, with connections that are charged to the memory budget of that node, and listed there.
// `protocol` is a string literal.
Limits charged_to(node::FrontendApi& service, std::string_view protocol, Limits limits);

// Marks a frontend whose state is that of a loop, or is safe to share. It takes its limits from for_all_loops().
Result<std::unique_ptr<node::Frontend>> on_every_loop(
    Result<std::unique_ptr<node::Frontend>> opened);
Limits for_all_loops(Limits limits);

// For node::Options::fronts. Each loop makes a site.
node::OpenFrontend open_http(Address listen, MakeSite make_site, Limits limits = {});

// A port for any site.
Result<std::unique_ptr<node::Frontend>> serve_http(Host& host, const Address& listen,
                                                   std::unique_ptr<Site> site, Limits limits = {});

// Ports that come and go, and share one set of limits. address() is that of the first.
class Ports : public node::Frontend {
 public:
  virtual Result<> open(const Address& listen, std::unique_ptr<Site> site) = 0;
  // Its connections end after their requests.
  virtual void shut(uint16_t port) = 0;
};
std::unique_ptr<Ports> make_ports(Host& host, Limits limits);

// A port for another protocol, with the same limits on connections as HTTP (SV3). `factory` is
// called once, and its argument outlives all connections.
using ProtocolFactory = std::function<MakeProtocol(const Limits& limits)>;
Result<std::unique_ptr<node::Frontend>> serve(Host& host, const Address& listen,
                                              const ProtocolFactory& factory, Limits limits);

}  // namespace kahuna::gateway::http
