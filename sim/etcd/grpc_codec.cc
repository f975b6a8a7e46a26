#include <utility>

#include "kahuna/gateway/etcd/codec/json.h"
#include "kahuna/gateway/etcd/methods.h"
#include "kahuna/text/writer.h"
#include "net/codec/grpc/frames.h"
#include "net/codec/grpc/message.h"
#include "net/codec/http/h2_client.h"
#include "net/codec/http/url.h"
#include "runtime/check.h"
#include "sim/etcd/codec.h"

namespace kahuna::sim::etcd {
namespace {

using gateway::http::H2Reply;

class GrpcCodec final : public Codec, private gateway::http::H2Client {
 public:
  explicit GrpcCodec(std::string host) : host_(std::move(host)) {}

  void begin(std::string_view path, std::string_view json) override {
    const bool has_chunks = path == kRangeStreamPath;
    method_ = gateway::etcd::find_method(has_chunks ? "/v3/kv/range" : path, /*is_grpc=*/false);
    chunks_ = has_chunks ? std::optional(std::string()) : std::nullopt;
    closed_.reset();
    std::string body;
    gateway::etcd::JsonSplitter splitter;
    while (const auto object = splitter.next(json)) {
      const Result<std::string> message = gateway::etcd::protobuf_of(*object, method_->request);
      CHECK(message.has_value());
      body += gateway::grpc::frame_head(message->size()) + *message;
    }
    // A watch keeps its sending side open, as etcd's Go client does.
    start({.path = has_chunks ? "/etcdserverpb.KV/RangeStream" : method_->grpc_path,
           .authority = host_,
           .is_grpc = true,
           .body = std::move(body),
           .ends = method_->name != "watch"});
  }

  void write(std::string& output) override { append_output(output); }

  Progress read(std::string_view bytes, std::string& body) override {
    if (!feed(bytes)) return Progress::kBroken;
    body += std::exchange(unread_, {});
    if (!closed_) return Progress::kIncomplete;
    if (closed_->grpc_status < 0)
      return closed_->is_refused() ? Progress::kNotExecuted : Progress::kBroken;
    if (closed_->grpc_status == 0) {
      if (chunks_) body += gateway::etcd::json_of(*chunks_, method_->reply);
      return Progress::kComplete;
    }
    const auto message = gateway::http::decoded(closed_->grpc_message, /*plus_is_blank=*/false);
    text::Object error;
    error.number("code", closed_->grpc_status).text("message", message.value_or(""));
    body += is_stream() ? "{\"error\":" + error.json() + "}\n" : error.json();
    return Progress::kComplete;
  }

  bool is_reusable() const override { return accepts_requests(); }
  bool is_grpc() const override { return true; }

 private:
  bool is_stream() const { return method_->span == gateway::etcd::Span::kStream; }

  void on_body(H2Reply& reply) override {
    while (const auto message = gateway::grpc::take_message(reply.body)) {
      if (chunks_) {
        constexpr gateway::grpc::Number kRangeResponse = 1;
        *chunks_ += gateway::grpc::Fields(*message).text(kRangeResponse);
        continue;
      }
      const std::string json = gateway::etcd::json_of(*message, method_->reply);
      unread_ += is_stream() ? "{\"result\":" + json + "}\n" : json;
    }
  }
  void on_stream_close(H2Reply& reply) override { closed_ = std::move(reply); }

  const std::string host_;
  const gateway::etcd::Method* method_ = nullptr;
  std::string unread_;                 // JSON
  std::optional<std::string> chunks_;  // of a RangeStream, in protobuf
  std::optional<H2Reply> closed_;
};

}  // namespace

std::unique_ptr<Codec> make_grpc_codec(std::string host) {
  return std::make_unique<GrpcCodec>(std::move(host));
}

}  // namespace kahuna::sim::etcd
