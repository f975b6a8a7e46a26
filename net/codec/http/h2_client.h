// The client side of one HTTP/2 connection, without I/O, timers or retries. A subclass moves the
// bytes and overrides the events that it needs. Events run inside feed() and next_output(), and
// must not destroy the client.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

struct nghttp2_session;

namespace kahuna::gateway::http {

struct H2Windows {
  std::optional<uint32_t> stream_bytes, connection_bytes;  // none: the protocol's default
  bool is_manual = false;                                  // only consume() opens them again
};

struct H2Request {
  using Field = std::pair<std::string_view, std::string_view>;

  std::string_view method = "POST", scheme = "http", path, authority;
  bool is_grpc = false;  // adds gRPC's content-type and te
  std::span<const Field> headers;
  std::optional<std::string> body;  // none: the headers end the request
  bool ends = true;                 // false: extend() sends more of the body
  uint8_t tag = 0;                  // returns in the response
};

// As much of a response as has arrived.
struct H2Reply {
  int32_t id = 0;  // of its stream
  uint8_t tag = 0;
  int status = 0, grpc_status = -1;
  std::string grpc_message;  // percent-encoded
  std::string body;          // an event may take bytes out
  uint32_t close_code = 0;   // RFC 9113, section 7

  // Whether the server has closed the stream without processing the request.
  bool is_refused() const;
  std::string close_reason() const;
};

class H2Client {
 public:
  explicit H2Client(const H2Windows& windows = {});
  H2Client(const H2Client&) = delete;
  virtual ~H2Client();

  // Returns the id of the new stream, or a negative number if there is none left.
  int32_t start(H2Request request);
  void extend(int32_t id, std::string_view body, bool ends);
  void cancel(int32_t id);
  // The stream raises no more events, and the rest of its body is not sent.
  void drop(int32_t id) { streams_.erase(id); }
  void ping();
  void consume(int32_t id, size_t bytes);

  // The next frame to send, valid until the next call. Empty: there is none.
  std::string_view next_output();
  void append_output(std::string& output);
  // False: the bytes are not HTTP/2.
  bool feed(std::string_view bytes);
  bool expects_input() const;
  bool accepts_requests() const;

 private:
  struct Callbacks;
  struct OpenStream {
    H2Reply reply;
    std::string body;  // of the request
    bool ends = true;
    size_t sent_bytes = 0;
  };

  // For trailers too.
  virtual void on_header(H2Reply&, std::string_view /*name*/, std::string_view /*value*/) {}
  virtual void on_body(H2Reply&) {}
  // The response is complete, although the request may still be open.
  virtual void on_complete(H2Reply&) {}
  // The last event of a stream.
  virtual void on_stream_close(H2Reply&) = 0;
  virtual void on_pong() {}
  virtual void on_goaway(int32_t /*last_id*/, uint32_t /*code*/) {}

  nghttp2_session* session_ = nullptr;
  std::unordered_map<int32_t, OpenStream> streams_;
};

}  // namespace kahuna::gateway::http
