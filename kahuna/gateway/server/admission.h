// Identifies the caller of one HTTP request, on a node with users. It wraps the response, so that
// it can replace the site's output by a refusal.
//
//   AD1 a refusal is the status 401, 403 or 503, or the equivalent gRPC status;
//   AD2 after a refusal the site's own response is dropped, and is_open() is false.
#pragma once

#include "kahuna/node/auth/caller.h"
#include "net/codec/http/exchange.h"

namespace kahuna::gateway::http {

class Admission final : public Response {
 public:
  // Reads the header Authorization: Basic (RFC 7617) or Bearer (RFC 6750).
  Admission(node::Gate& gate, const Head& head, bool is_grpc, std::shared_ptr<Response> response);

  // False: the permission is denied, and the refusal has been sent.
  bool passes(const Result<>& permission);
  bool may_watch(Suspend s, std::string_view key, bool is_prefix);

  void begin(int status, Headers headers) override;
  void send(std::string_view bytes) override;
  void end(Headers trailers) override;
  void abort() override {
    if (!std::exchange(has_ended_, true)) response_->abort();
  }
  size_t unsent_bytes() const override { return response_->unsent_bytes(); }
  bool is_open() const override { return !has_ended_ && response_->is_open(); }
  void pause_body() override { response_->pause_body(); }
  void resume_body() override { response_->resume_body(); }
  void set_open_ended() override { response_->set_open_ended(); }

  const std::shared_ptr<node::Caller> caller;

 private:
  void refuse_call(const Error& error);
  void refuse_request(const Error& error);

  const std::shared_ptr<Response> response_;
  const bool is_grpc_;
  bool has_begun_ = false, has_ended_ = false;
};

}  // namespace kahuna::gateway::http
