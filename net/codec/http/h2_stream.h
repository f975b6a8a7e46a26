// The state of one HTTP/2 stream: its request, and the response bytes that nghttp2 has yet to take.
#pragma once

#include "net/codec/http/h2.h"
#include "net/codec/http/outbox.h"
#include "net/codec/slow_frame.h"

namespace kahuna::gateway::http {

class H2Response;

struct H2Stream {
  explicit H2Stream(int32_t number) : id(number) {}

  const int32_t id;
  Head head;  // until the exchange is opened
  size_t head_bytes = 0;
  bool is_head_too_long = false;
  std::unique_ptr<Exchange> exchange;
  std::shared_ptr<H2Response> response;
  // Of the body, since slow requests were last looked for. Until then new requests count as quick.
  static constexpr size_t kQuick = SIZE_MAX / 2;
  size_t progress_bytes = kQuick;
  size_t dropped_bytes = 0;  // of the body, behind the end of the response
  size_t paused_bytes = 0;   // that the client may send again once the body is resumed
  size_t running_bytes = 0;  // its part of H2Protocol::running_bytes_
  codec::SlowFrame slow_message;
  bool is_body_paused = false, request_ended = false;

  // The response.
  int status = 0;  // 0: it has not begun
  Headers headers, trailers;
  Outbox body;
  Time body_moved;               // when nghttp2 last took some of it, or it was last empty
  bool is_head_request = false;  // HEAD: no body follows
  bool is_submitted = false;     // nghttp2 has status and headers
  bool is_grpc = false;
  bool has_begun_early = false;  // by keep_alive(); the site's headers become trailers
  bool has_ended = false;
  bool is_open_ended = false;
  uint32_t reset_code = 0;  // not 0: the stream is reset, and the response is dropped
  bool is_touched = false;
  bool is_overdue = false;  // the client was still sending when slow requests were last looked for

  // The client has the whole response, or soon, and continues sending.
  bool is_left_over() const { return has_ended && body.empty() && !request_ended; }
};

class H2Response final : public Response {
 public:
  H2Response(H2Protocol& protocol, H2Stream& stream)
      : charge(protocol.transport_.account()), protocol_(&protocol), stream_(&stream) {
    charge.set_abandoned_check([this] { return !stream_ || stream_->has_ended; });
  }

  void begin(int status, Headers headers) override;
  void send(std::string_view bytes) override;
  void end(Headers trailers) override;
  void abort() override;
  size_t unsent_bytes() const override { return stream_ ? stream_->body.size() : 0; }
  bool is_open() const override { return stream_ != nullptr; }
  void pause_body() override;
  void resume_body() override;
  void set_open_ended() override;

  // Sends the headers of a gRPC call that still waits. Before the headers, nginx does not count a
  // PING as a sign of life.
  void keep_alive();
  // The stream is gone.
  void cut() { stream_ = nullptr; }

  MemoryCharge charge;  // Head::charge

 private:
  H2Protocol* const protocol_;  // valid as long as there is a stream
  H2Stream* stream_;            // null once it is gone
};

}  // namespace kahuna::gateway::http
