// A port for HTTP in memory, a scripted site, and clients that send raw bytes.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kahuna/gateway/server/server.h"
#include "tests/client/memory_host.h"

namespace kahuna::gateway::http {

// The requests that the site has had, and answers that the test gives later.
struct SiteState {
  std::vector<std::string> asked;  // "GET /path"
  std::vector<std::shared_ptr<Response>> late;
  std::vector<std::shared_ptr<MemoryCharge>> charges;  // of the late ones
  std::vector<std::shared_ptr<Response>> answers;      // of streams
  size_t open = 0;                                     // exchanges
  size_t taken = 0;    // times that a client had taken all of a stream
  size_t closing = 0;  // exchanges that got on_closing()
  std::string trailer = "0";
};

// /hello answers at once, /late when the test does, /stream as bytes come; others 404. Bodies of
// all but /stream have at most 100,000 bytes.
std::unique_ptr<Site> make_site(SiteState& state);

// The side of the client.
class Caller : public StreamHandler {
 public:
  Caller(testing::MemoryHost& host, const Address& address) {
    host.connect(address, Duration::seconds(1), [this](Result<std::unique_ptr<Stream>> stream) {
      if (!stream) return;
      stream_ = std::move(*stream);
      stream_->set_handler(this);
    });
    host.settle();
  }
  bool is_connected() const { return stream_ != nullptr && !closed; }
  void send(std::string_view bytes) {
    if (stream_) stream_->write(as_bytes(bytes));
  }
  void half_close() { stream_->end_writing(); }
  void leave() { stream_.reset(); }

  void on_data(ByteView bytes) override { received += as_text(bytes); }
  void on_writable() override {}
  void on_closed(Error) override { closed = true; }

  std::string received;
  bool closed = false;

 private:
  std::unique_ptr<Stream> stream_;
};

struct World {
  explicit World(Limits limits = {}) {
    auto served = serve_http(host.host(), address, make_site(state), limits);
    front = std::move(*served);
  }
  // Sends a text on a new connection, and returns all that comes back at once.
  std::string ask(std::string_view text) {
    Caller caller(host, address);
    caller.send(text);
    host.settle();
    return caller.received + (caller.closed ? "<closed>" : "");
  }

  const Address address{"node", 8081};
  testing::MemoryHost host;
  SiteState state;
  std::unique_ptr<node::Frontend> front;
};

}  // namespace kahuna::gateway::http
