// Writes the response to one HTTP/1.1 request.
#pragma once

#include "net/codec/http/h1_protocol.h"

namespace kahuna::gateway::http {

class H1Response final : public Response {
 public:
  H1Response(H1Protocol& protocol, const Head& head, bool keeps_alive);

  void begin(int status, Headers headers) override;
  void send(std::string_view bytes) override;
  void end(Headers trailers) override;
  void abort() override;
  size_t unsent_bytes() const override;
  bool is_open() const override { return protocol_ != nullptr; }
  void pause_body() override;
  void resume_body() override;
  void set_open_ended() override;

  // The connection has ended.
  void cut() { protocol_ = nullptr; }
  bool has_begun() const { return has_begun_; }
  bool has_ended() const { return has_ended_; }
  bool is_open_ended() const { return is_open_ended_ && !has_ended_; }
  // The connection closes after this response.
  bool closes() const { return closes_; }

  MemoryCharge charge;  // Head::charge

 private:
  bool is_abandoned() const;

  H1Protocol* protocol_;                    // null once it is gone, or the response has ended
  const bool is_head_request_, is_http10_;  // HEAD: no body follows; HTTP/1.0: knows no chunks
  bool closes_;
  bool is_chunked_ = false, has_begun_ = false, has_ended_ = false, is_open_ended_ = false;
};

}  // namespace kahuna::gateway::http
