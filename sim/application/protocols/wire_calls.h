// Puts the requests of one Redis or HTTP connection on the timeline, since their libraries report
// no calls. It lives from the connect to the close, and ignores the native port.
//
//   WIR1 each request is one call with its own reply, however the bytes are split;
//   WIR2 the time is linear in the bytes;
//   WIR3 connects and handshakes are no work, and show only if they fail. Passwords never show.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "sim/application/protocols/redis_knowledge.h"
#include "sim/application/protocols/wire_protocol.h"

namespace kahuna::sim {

class WireCalls {
 public:
  // The references outlive it. All connections of a run share `redis`.
  WireCalls(Timeline& timeline, RedisKnowledge& redis, const Machine& owner,
            const Address& address);
  // For a connection to a server of the application, such as "localhost:9000".
  WireCalls(Timeline& timeline, const Machine& owner, const std::string& server);
  // Records nothing, as for the server's end of that connection.
  explicit WireCalls(Timeline& timeline) : timeline_(timeline) {}

  void on_connected();
  void on_refused(const Error& reason);
  WireOutput on_send(const Machine& caller, std::string_view bytes);
  void on_data(std::string_view bytes);
  // The node or the network has ended the connection.
  void on_lost() { end(Ending::kLost); }
  // The client has.
  void on_close() { end(Ending::kClosed); }
  void on_process_end() { end(Ending::kProcessEnded); }

 private:
  enum class Ending : uint8_t { kLost, kClosed, kProcessEnded };
  void begin_connect(const Machine& owner, const std::string& server);
  void end(Ending ending);

  Timeline& timeline_;
  std::unique_ptr<WireProtocol> protocol_;  // null: nothing is recorded
  std::optional<WireProtocol::Waiting> connect_;
  bool is_lost_ = false;
};

}  // namespace kahuna::sim
