// The port for HTTP: accepts connections and hands their requests to a site.
//
//   P1 HTTP/1.1 and HTTP/2 share the port, told apart by their first bytes;
//   P2 input that is not HTTP, or could be read in two ways, is refused, and its connection ends;
//   P3 when there are too many connections, the one that was idle longest makes room; when none is
//      idle, new clients are refused.
#pragma once

#include <functional>
#include <memory>

#include "kahuna/node/api/door.h"
#include "net/codec/http/exchange.h"
#include "net/codec/http/limits.h"
#include "net/codec/http/protocol.h"
#include "runtime/host.h"

namespace kahuna::gateway::http {

using MakeSite =
    std::function<std::unique_ptr<Site>(Host& host, Fibers& fibers, node::Service& service)>;

// `limits`, with connections that are charged to the memory budget of that node.
Limits charged_to(node::Service& service, Limits limits);

// For node::Options::fronts.
node::OpenFront open_http(Address listen, MakeSite make_site, Limits limits = {});

// A port for any site.
Result<std::unique_ptr<node::Front>> serve_http(Host& host, const Address& listen,
                                                std::unique_ptr<Site> site, Limits limits = {});

// Ports that come and go, and share one set of limits. address() is that of the first.
class Ports : public node::Front {
 public:
  virtual Result<> open(const Address& listen, std::unique_ptr<Site> site) = 0;
  // Its connections end after their requests.
  virtual void shut(uint16_t port) = 0;
};
std::unique_ptr<Ports> make_ports(Host& host, Limits limits);

// A port for another protocol, whose connections begin, wait and end as those of HTTP do (P3). `factory` is called
// once; what it is given outlives all connections.
using ProtocolFactory = std::function<MakeProtocol(const Limits& limits)>;
Result<std::unique_ptr<node::Front>> serve(Host& host, const Address& listen,
                                           const ProtocolFactory& factory, Limits limits);

}  // namespace kahuna::gateway::http
