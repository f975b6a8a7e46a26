#include "kahuna/gateway/v1/channel.h"

#include "kahuna/text/encoding.h"
#include "kahuna/text/writer.h"

namespace kahuna::gateway::v1 {
namespace {

http::Header watermark_header(Watermark watermark) {
  return {"kahuna-watermark", std::to_string(watermark.value())};
}

// Client libraries make statuses of their own. The outcome marks those of a server.
http::Headers headers_of(const Failure& failure, http::Headers headers) {
  headers.push_back({"kahuna-outcome", std::string(failure.outcome())});
  if (const std::string_view reason = name_of(failure.reason); !reason.empty())
    headers.push_back({"kahuna-reason", std::string(reason)});
  if (failure.is_stored) headers.push_back({"kahuna-stored", "true"});
  if (failure.age) headers.push_back({"kahuna-age", std::to_string(failure.age.value())});
  // Clients of gRPC take 8 KiB of headers, and the message has the value too.
  constexpr size_t kThrownBytesMax = 1024;
  if (failure.thrown && failure.thrown->size() <= kThrownBytesMax)
    headers.push_back({"kahuna-thrown-bin", text::to_base64(*failure.thrown)});
  return headers;
}

class GrpcChannel final : public Channel {
 public:
  explicit GrpcChannel(std::shared_ptr<grpc::Responder> responder)
      : responder_(std::move(responder)) {}

  void send(std::string_view message) override { responder_->send(message); }
  void finish() override { responder_->finish(Code::kOk); }
  void fail(const Failure& failure, Watermark watermark) override {
    responder_->finish(failure.code, failure.text,
                       headers_of(failure, {watermark_header(watermark)}));
  }
  http::Response& response() override { return responder_->response(); }

 private:
  const std::shared_ptr<grpc::Responder> responder_;
};

class ConnectChannel final : public Channel {
 public:
  ConnectChannel(std::shared_ptr<http::Response> response, const Shape* json)
      : response_(std::move(response)), json_(json) {}

  void send(std::string_view message) override {
    if (json_ == nullptr)
      return response_->respond(200, {{"content-type", "application/proto"}}, message);
    response_->respond(200, {{"content-type", "application/json"}},
                       protobuf_to_json(Schema::get().dialect(), message, *json_) + "\n");
  }
  void finish() override {}
  void fail(const Failure& failure, Watermark watermark) override {
    send_failure(*response_, failure.in_connect().second, failure, {watermark_header(watermark)});
  }
  http::Response& response() override { return *response_; }

 private:
  const std::shared_ptr<http::Response> response_;
  const Shape* const json_;
};

}  // namespace

std::shared_ptr<Channel> grpc_channel(std::shared_ptr<grpc::Responder> responder) {
  return std::make_shared<GrpcChannel>(std::move(responder));
}

std::shared_ptr<Channel> connect_channel(std::shared_ptr<http::Response> response,
                                         const Shape* json) {
  return std::make_shared<ConnectChannel>(std::move(response), json);
}

void send_failure(http::Response& response, int status, const Failure& failure,
                  http::Headers headers) {
  headers = headers_of(failure, std::move(headers));
  headers.push_back({"content-type", "application/json"});
  if (failure.code == Code::kUnauthenticated)
    headers.push_back({"www-authenticate", R"(Basic realm="Kahuna", charset="UTF-8")"});
  text::Object body;
  body.text("code", failure.in_connect().first).text("message", failure.text);
  if (!name_of(failure.reason).empty()) body.text("reason", name_of(failure.reason));
  if (failure.thrown) body.text("thrown", *failure.thrown);
  response.respond(status, std::move(headers), body.take() + "\n");
}

}  // namespace kahuna::gateway::v1
