// The two halves of a connection: the Transport moves bytes and knows no protocol, the Protocol speaks one
// and knows no socket.
//
//   C1 the carrier is called by the wire only, and never from within a call to the wire;
//   C2 the connection is destroyed in a later turn than the call that ended it.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "net/codec/http/exchange.h"
#include "net/codec/http/limits.h"
#include "runtime/bytes.h"
#include "runtime/time.h"

namespace kahuna::gateway::http {

class Transport {
 public:
  // From this on a carrier that can wait should send no more until flush() is called again.
  static constexpr size_t kFullBytes = size_t{256} << 10;

  virtual ~Transport() = default;
  virtual Time now() const = 0;
  // For the header Date; empty: there is none.
  virtual const std::string& date() const = 0;
  // For the client's address and certificate.
  virtual const Stream& stream() const = 0;
  // Null: nothing is charged.
  virtual const CountedPtr<MemoryAccount>& account() const = 0;
  // For a client that takes none of its answers.
  Duration unread_timeout(const Limits& limits) const {
    return account() ? account()->output_timeout(limits.unread_timeout) : limits.unread_timeout;
  }
  // Takes all bytes. Those of one turn are sent together at its end. Aborts the connection if the
  // memory budget has no room for them.
  virtual void write(std::string_view bytes) = 0;
  virtual size_t unsent_bytes() const = 0;
  // Protocol::flush() is called at the end of this turn.
  virtual void request_flush() = 0;
  // Closes the connection when the client has everything. `drops_input`: the client may still be
  // sending, and would lose the last answer if the connection were closed at once.
  virtual void finish(bool drops_input) = 0;
  // Closes it at once: the client does not listen.
  virtual void abort() = 0;
};

class Protocol {
 public:
  virtual ~Protocol() = default;
  virtual void take(ByteView bytes) = 0;
  // The client has closed its sending side, or both sides. The carrier answers the whole requests
  // that it has, ends the open-ended ones (exchange.h), and finishes the wire. flush() follows.
  virtual void on_input_end() = 0;
  // The end of a turn with a request for it, or the wire has room again.
  virtual void flush() = 0;
  // False: the client must wait before it sends more.
  virtual bool wants_input() const = 0;
  // While so many bytes are unsent, nothing more is read from the client.
  virtual size_t unsent_bytes_max() const { return Transport::kFullBytes; }
  // No request is under way.
  virtual bool is_idle() const = 0;
  // Answers what is under way, takes nothing new, then finishes the wire.
  virtual void close() = 0;
  // on_time() is to be called then; asked for again after each call.
  virtual Time deadline() const = 0;
  virtual void on_time() = 0;
};

// Gives a client its carrier, by the first bytes that it has sent. Null: they do not tell yet.
// `is_refused`: the client is told that there are too many, whatever it asks.
using MakeProtocol = std::function<std::unique_ptr<Protocol>(
    Transport& transport, std::string_view first, bool is_refused)>;

// Shared by the carriers of a port for HTTP, and outlives them.
struct ServerContext {
  Site& site;
  const Limits& limits;
  Clock& clock;
  // Responds to a request that the memory budget has no room for.
  void (*refuse)(Response& response, bool is_grpc, const Error& error);
};

}  // namespace kahuna::gateway::http
