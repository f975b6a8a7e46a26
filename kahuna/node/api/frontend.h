// The interfaces of a node's frontends, which speak the client protocols (kahuna/gateway). The native frontend
// serves the clients on the node's own port, and the connections on which other nodes forward their clients'
// requests.
#pragma once

#include <functional>
#include <memory>

#include "kahuna/access/credentials.h"
#include "net/codec/frame.h"
#include "runtime/fiber.h"

namespace kahuna::node {

class FrontendApi;

class NativeFrontend {
 public:
  // One connection after its handshake. Destroyed with it.
  class Session {
   public:
    virtual ~Session() = default;
    // The frame's first bytes have arrived at `began`. An error: the connection is closed.
    virtual Result<> on_frame(codec::FrameKind kind, ByteView payload, Time began) = 0;
  };
  virtual ~NativeFrontend() = default;
  // `connection` outlives the session. `forwards`: it is another node's. `close` closes it soon,
  // with the session.
  virtual std::unique_ptr<Session> open(codec::FrameConnection& connection, bool forwards,
                                        const access::Credentials& credentials,
                                        Callback<void()> close) = 0;
};

// A frontend with a port of its own. It is destroyed before the service.
class Frontend {
 public:
  virtual ~Frontend() = default;
  virtual Address address() const = 0;
  // Accepts no more clients, answers the requests that are under way, and ends each connection after
  // them. Then calls `done`, in a later turn, unless it is destroyed first.
  virtual void close(Callback<void()> done) = 0;
  // Whether a new connection has a place now, for which an idle one of this loop may be closed.
  virtual bool make_room() { return true; }

  // The node then opens it on each of its other loops too, and shares the connections among them.
  bool runs_on_every_loop = false;
};
using OpenFrontend = std::function<Result<std::unique_ptr<Frontend>>(Host& host, Fibers& fibers,
                                                                     FrontendApi& service)>;

// `host`, `fibers` and `service` outlive the frontend. Each loop opens one.
using OpenNativeFrontend = std::function<std::unique_ptr<NativeFrontend>(Host& host, Fibers& fibers,
                                                                         FrontendApi& service)>;

}  // namespace kahuna::node
