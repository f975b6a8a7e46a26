// The two halves of a client's connection. The Transport moves bytes and knows no protocol. The
// Protocol parses and writes messages, and knows no socket.
//
//   HPR1 only the transport calls the protocol, and never from within a call to the transport;
//   HPR2 the connection is destroyed in a later turn than the call that ended it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "net/codec/http/exchange.h"
#include "net/codec/http/limits.h"
#include "runtime/bytes.h"
#include "runtime/time.h"

namespace kahuna::gateway::http {

class Transport {
 public:
  // Above so many unsent bytes, a protocol that can wait should pause until the next flush().
  static constexpr size_t kFullBytes = size_t{256} << 10;

  virtual ~Transport() = default;
  virtual Time now() const = 0;
  // For the header Date; empty: there is none.
  virtual const std::string& date() const = 0;
  // For the client's address and certificate.
  virtual const Stream& stream() const = 0;
  // Null: nothing is charged.
  virtual const CountedPtr<MemoryAccount>& account() const = 0;
  // For a client that takes none of its responses.
  Duration unread_timeout(const Limits& limits) const {
    return account() ? account()->output_timeout(limits.unread_timeout) : limits.unread_timeout;
  }
  // Takes all bytes. Those of one turn are sent together at its end. Aborts the connection if the
  // memory budget has no room for them.
  virtual void write(std::string_view bytes) = 0;
  // Never aborts: for bytes whose memory the budget has admitted before.
  virtual void write_admitted(std::string_view bytes) = 0;
  virtual size_t unsent_bytes() const = 0;
  // Protocol::flush() is called at the end of this turn.
  virtual void request_flush() = 0;
  // Closes the connection when the client has everything. `drops_input`: the client may still be
  // sending, and would lose the last response if the connection were closed at once.
  virtual void finish(bool drops_input) = 0;
  // Closes the connection at once, and drops unsent bytes.
  virtual void abort() = 0;
};

class Protocol {
 public:
  virtual ~Protocol() = default;
  virtual void take(ByteView bytes) = 0;
  // The client has closed its sending side, or both sides. The protocol responds to the complete
  // requests that it has, ends the open-ended ones (exchange.h), and finishes the transport.
  // flush() follows.
  virtual void on_input_end() = 0;
  // The end of a turn with a request for it, or the transport has room again.
  virtual void flush() = 0;
  // False: the client must wait before it sends more.
  virtual bool wants_input() const = 0;
  // While so many bytes are unsent, nothing more is read from the client.
  virtual size_t unsent_bytes_max() const { return Transport::kFullBytes; }
  // No request is under way.
  virtual bool is_idle() const = 0;
  // Completes the running requests, takes no new ones, then finishes the transport.
  virtual void close() = 0;
  // The time at which on_time() is due. The transport reads it again after each call.
  virtual Time deadline() const = 0;
  virtual void on_time() = 0;
};

// Chooses a client's protocol by its first bytes. Null: more bytes are needed. `is_refused`: there
// are too many connections, and the protocol only reports that.
using MakeProtocol = std::function<std::unique_ptr<Protocol>(
    Transport& transport, std::string_view first, bool is_refused)>;

// Shared by the protocols of a port for HTTP, and outlives them.
struct ServerContext {
  Site& site;
  const Limits& limits;
  Clock& clock;
  // Responds to a request that the memory budget has no room for.
  void (*refuse)(Response& response, bool is_grpc, const Error& error);
  // The timeout that the client has stated for its request, if any.
  std::optional<Duration> (*timeout_of)(const Head& head);
  // Notes the client's name for operators.
  void (*note_client)(const Head& head);
  // Of one connection, for CE5 of charged_exchange.h. May be null.
  CountedPtr<MemoryAccount> waiting_account = {};
};

}  // namespace kahuna::gateway::http
