// Where the clients go that connect to a node's native port: what speaks with them is a front door,
// outside of this folder (kahuna/gateway/native). So do connections on which another node passes on
// what its clients ask.
#pragma once

#include <functional>
#include <memory>

#include "kahuna/access/credentials.h"
#include "net/codec/frame.h"
#include "runtime/fiber.h"

namespace kahuna::node {

class Service;

class NativeFrontend {
 public:
  // One connection that has greeted. Destroyed with it.
  class Session {
   public:
    virtual ~Session() = default;
    // An error: the connection is closed.
    virtual Result<> on_frame(codec::FrameKind kind, ByteView payload) = 0;
  };
  virtual ~NativeFrontend() = default;
  // `connection` outlives the session. `forwards`: it is another node's. `close` closes it soon,
  // with the session.
  virtual std::unique_ptr<Session> open(codec::FrameConnection& connection, bool forwards,
                                        const access::Credentials& credentials,
                                        Callback<void()> close) = 0;
};

// A front door with a port of its own. It is gone before the service is.
class Frontend {
 public:
  virtual ~Frontend() = default;
  virtual Address address() const = 0;
  // Accepts no more clients, answers the requests that are under way, and ends each connection after
  // them. Then calls `done`, in a later turn, unless it is destroyed first.
  virtual void close(Callback<void()> done) = 0;
};
using OpenFrontend =
    std::function<Result<std::unique_ptr<Frontend>>(Host& host, Fibers& fibers, Service& service)>;

// `host`, `fibers` and `service` outlive the door.
using OpenNativeFrontend = std::function<std::unique_ptr<NativeFrontend>(Host& host, Fibers& fibers, Service& service)>;

// The former names, for programs that embed a node.
using Door = NativeFrontend;
using Front = Frontend;
using OpenDoor = OpenNativeFrontend;
using OpenFront = OpenFrontend;

}  // namespace kahuna::node
