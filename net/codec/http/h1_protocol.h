// The server side of an HTTP/1.1 connection. It handles one request at a time, in order.
//
//   HTP1 the next request is opened when the previous response is complete;
//   HTP2 a response that begins before its whole request has arrived closes the connection.
#pragma once

#include <memory>
#include <string>

#include "net/codec/http/h1.h"
#include "net/codec/http/protocol.h"

namespace kahuna::gateway::http {

class H1Response;

class H1Protocol final : public Protocol {
 public:
  // `is_refused`: answers the first request with 503.
  H1Protocol(Transport& transport, const ServerContext& context, bool is_refused);
  ~H1Protocol() override;

  void take(ByteView bytes) override;
  void on_input_end() override;
  void flush() override;
  bool wants_input() const override;
  bool is_idle() const override { return !response_ && reader_.buffered() == 0; }
  void close() override;
  Time deadline() const override;
  void on_time() override;

 private:
  friend class H1Response;

  bool is_body_due() const { return exchange_ && !request_ended_; }
  bool can_advance() const;
  // Handles the buffered input, as far as back pressure allows.
  void advance();
  void handle(H1Reader::Event event);
  void open(H1Reader::Event event);
  // The input has ended, and the reader has no further event.
  void end_input();
  // Forgets the request that was answered. False: the connection ends.
  bool retire();
  // The connection's last response, unless one is under way.
  void refuse(int status, std::string_view text);
  void end(bool drops_input);

  Transport& transport_;
  const ServerContext context_;
  const bool is_refused_;
  H1Reader reader_;
  // The current request; null if there is none.
  std::shared_ptr<H1Response> response_;
  std::unique_ptr<Exchange> exchange_;
  bool request_ended_ = false, body_paused_ = false;
  bool is_sending_ = false;  // the client has not taken all of the response so far
  MemoryCharge input_;       // for reader_

  Time waits_since_;           // for the next head, for its first byte, or for the body to grow
  size_t progress_bytes_ = 0;  // of the body, since then
  bool ended_ = false;         // nothing more is read or written
  bool closing_ = false;       // this response is the last
  bool input_ended_ = false;
  Time half_closed_since_;  // then: the end of the input, or the start of a later request
};

}  // namespace kahuna::gateway::http
