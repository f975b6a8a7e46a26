// The ports of one frontend on one loop. The main loop owns the sockets, and gives new connections to the loops in
// turn, before a byte is read. A loop that does not listen on the port gives the connection back. At a full port
// the connection visits the loops until one closes an idle connection for it.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "kahuna/node/assembly/shared_parts.h"

namespace kahuna::node {

class SharedPorts final : private Network {
 public:
  // `host` and `shared` outlive it. `frontend` is its place in Options::fronts. `first_port` is the port that the
  // main loop has picked, if the frontend has left that open.
  SharedPorts(Host& host, SharedParts& shared, size_t frontend, uint16_t first_port);
  SharedPorts(const SharedPorts&) = delete;
  SharedPorts& operator=(const SharedPorts&) = delete;

  // For the frontend, which this outlives.
  Host& host() { return of_frontend_; }
  // On the main loop. Until now it has kept all connections.
  void begin_sharing() { is_sharing_ = true; }
  void accept(uint16_t port, std::unique_ptr<Stream> stream, size_t full = 0);

  std::function<bool()> make_room;  // of the frontend

 private:
  class Port;
  Result<std::unique_ptr<Listener>> listen(
      const Address& address, Callback<void(std::unique_ptr<Stream>)> on_accept) override;
  void connect(const Address& address, Duration timeout,
               Callback<void(Result<std::unique_ptr<Stream>>)> done) override {
    host_.network->connect(address, timeout, std::move(done));
  }
  void move(uint16_t port, std::unique_ptr<Stream> stream, size_t loop, size_t full = 0);

  Host& host_;
  Host of_frontend_;
  SharedParts& shared_;
  const size_t frontend_, loop_;
  const uint16_t first_port_;
  bool is_sharing_ = false;
  size_t next_loop_ = 0;
  std::map<uint16_t, Port*> ports_;
};

}  // namespace kahuna::node
