// The server side of an HTTP/2 connection, built on nghttp2. Each request is a stream.
//
//   HS1 only take() and flush() enter nghttp2. The output of sites is queued and submitted at the
//       end of the turn, so that all frames of a turn leave in one write;
//   HS2 a stream's exchange is destroyed when nghttp2 has closed the stream, never within a call of
//       the exchange.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "net/codec/http/protocol.h"

struct nghttp2_session;

namespace kahuna::gateway::http {

struct H2Callbacks;
struct H2Stream;

class H2Protocol final : public Protocol {
 public:
  // `is_refused`: the client gets a GOAWAY at once.
  H2Protocol(Transport& transport, const ServerContext& context, bool is_refused);
  ~H2Protocol() override;

  void take(ByteView bytes) override;
  void on_input_end() override;
  void flush() override;
  bool wants_input() const override { return true; }
  bool is_idle() const override { return streams_.empty(); }
  void close() override;
  Time deadline() const override;
  void on_time() override;

 private:
  friend struct H2Callbacks;
  friend class H2Response;

  // A stream takes so much here and in nghttp2, beside its request and its response.
  static constexpr size_t kStreamBytes = 1024;

  // Adds to memory_. False: the budget has no room.
  bool hold(size_t more) { return memory_.hold(memory_.bytes() + more).has_value(); }
  bool hold_stream();
  // Ends the stream without the rest of its response. `code` is an error code of HTTP/2.
  void reset(H2Stream& stream, uint32_t code);
  void open(H2Stream& stream);
  void on_body(H2Stream& stream, ByteView bytes);
  void on_request_end(H2Stream& stream);
  // The request has its response, or is gone.
  void end_running(H2Stream& stream);
  // Sizes the connection's window, and returns the withheld bytes once the node can take more.
  void open_window();
  bool is_signed_in() const { return !memory_.account() || memory_.account()->is_signed_in(); }
  void on_stream_end(int32_t id);
  void on_pong(std::string_view payload);

  // Marks a stream that has output for nghttp2.
  void touch(H2Stream& stream);
  void submit(H2Stream& stream);
  void notify_drained();
  // After the end of the input: a response is still to come, and flow control would let it pass.
  bool has_pending_response() const;
  void refuse(H2Stream& stream, int status, std::string_view text);
  // Streams whose client stopped in the middle of a request.
  void end_slow_requests();
  // Streams whose client opens no window for their response.
  void end_unread_responses();
  void send_final_goaway();
  // Counts a request that was reset before its response. False: there were too many.
  bool allow_reset();
  void end(bool drops_input);
  void abort();

  Transport& transport_;
  const ServerContext context_;
  nghttp2_session* session_ = nullptr;
  std::map<int32_t, std::unique_ptr<H2Stream>> streams_;
  std::vector<int32_t> touched_;
  std::vector<int32_t> taken_;  // open responses that have nothing left to send
  MemoryCharge memory_;         // for responses that nghttp2 has not taken
  MemoryCharge stream_memory_;  // on the second account (CE5 of charged_exchange.h)
  size_t running_bytes_ = 0;    // of large requests that are whole and have no response yet
  size_t withheld_bytes_ = 0;   // of the connection's window, until their responses or a sign-in
  int32_t window_ = 0;

  enum class Closing : uint8_t { kNo, kAnnounced, kFinal } closing_ = Closing::kNo;
  Time closing_at_;           // kAnnounced: when it becomes final
  Time last_input_, pinged_;  // pinged_: when a PING was sent; 0: none is pending
  Time requests_checked_;     // for slow requests
  Time responses_checked_, window_checked_;
  size_t resets_left_;
  Time resets_counted_;
  bool ended_ = false, input_ended_ = false;
  const bool is_refused_;
};

}  // namespace kahuna::gateway::http
