#include "kahuna/gateway/etcd/json_call.h"

#include "kahuna/gateway/etcd/codec/json.h"
#include "kahuna/gateway/server/access_policy.h"
#include "kahuna/text/writer.h"
#include "net/codec/http/limits.h"
#include "net/codec/http/url.h"

namespace kahuna::gateway::etcd {
namespace {

constexpr size_t kJsonBytesMax = 2 * kRequestBytesMax;

int http_status_of(Code code) {
  switch (code) {
    case Code::kInvalidArgument:
    case Code::kFailedPrecondition:
    case Code::kOutOfRange: return 400;
    case Code::kUnauthenticated: return 401;
    case Code::kPermissionDenied: return 403;
    case Code::kNotFound: return 404;
    case Code::kResourceExhausted: return 429;
    case Code::kCancelled: return 499;
    case Code::kUnimplemented: return 501;
    case Code::kUnavailable: return 503;
    case Code::kDeadlineExceeded: return 504;
    default: return 500;
  }
}

class JsonResponse final : public http::Response {
 public:
  JsonResponse(Clock& clock, const Method& method, std::shared_ptr<http::Response> response)
      : method_(method), response_(std::move(response)), keep_alive_(clock) {}

  // A blank before the next object keeps a proxy from ending the stream.
  void keep_alive() {
    keep_alive_.start_after(http::kKeepAliveInterval, [this] {
      if (!is_open()) return;
      begin_stream(200);
      response_->send(" ");
      keep_alive();
    });
  }

  // The status waits for the first message or error.
  void begin(int, http::Headers) override {}
  void send(std::string_view frame) override {
    if (missing_bytes_ > 0) return send_items(frame);
    const std::string_view message = frame.substr(grpc::frame_head(0).size());
    const std::string json = json_of(message, method_.reply);
    missing_bytes_ = grpc::length_in_head(frame) - message.size();
    if (missing_bytes_ > 0) {
      begin_stream(200);
      return response_->send(std::string_view(json).substr(0, json.size() - 1));
    }
    if (method_.span != Span::kStream) return respond_json(*response_, 200, json);
    begin_stream(200);
    response_->send("{\"result\":" + json + "}\n");
  }
  void end(http::Headers trailers) override {
    if (missing_bytes_ > 0) return response_->abort();
    auto code = Code(std::stoi(trailers.front().value));
    std::string text = http::decoded(trailers.back().value, /*plus_is_blank=*/false).value_or("");
    // etcd 3.4 renews a lease without a token. So Patroni signs in only when another call is refused,
    // and demotes its primary after a final refusal of a renewal. It repeats an unavailable one.
    if (method_.open_stream == etcd::keep_alive && text == kNoUser.text) {
      code = Code::kUnavailable;
      text = "kahuna: the renewal of a lease needs a token; sign in, and try again";
    }
    const int status = code == Code::kOk ? 200 : http_status_of(code);
    if (method_.span != Span::kStream) {
      if (code != Code::kOk) respond_json(*response_, status, json_of({code, text}));
      return;
    }
    keep_alive_.cancel();
    begin_stream(status);
    text::Object error;
    error.number("code", code)
        .number("grpc_code", code)
        .number("http_code", status)
        .text("message", text);
    if (code != Code::kOk) response_->send("{\"error\":" + error.json() + "}\n");
    response_->end();
  }
  size_t unsent_bytes() const override { return response_->unsent_bytes(); }
  bool is_open() const override { return response_->is_open(); }
  void pause_body() override { response_->pause_body(); }
  void resume_body() override { response_->resume_body(); }
  void set_open_ended() override { response_->set_open_ended(); }

 private:
  // Continues the list of a message that comes in parts (Call::send_part).
  void send_items(std::string_view part) {
    std::string json = json_of(part, method_.reply);  // {"kvs":[…]}
    json.replace(0, std::exchange(has_items_, true) ? json.find('[') + 1 : 1, ",");
    missing_bytes_ -= part.size();
    if (missing_bytes_ > 0) json.resize(json.size() - 2);
    response_->send(json);
    if (missing_bytes_ == 0) response_->end();
  }
  void begin_stream(int status) {
    if (!std::exchange(has_begun_, true))
      response_->begin(status, {{"content-type", "application/json"}});
  }

  const Method& method_;
  const std::shared_ptr<http::Response> response_;
  Timer keep_alive_;
  bool has_begun_ = false, has_items_ = false;
  size_t missing_bytes_ = 0;  // of a message that comes in parts
};

class JsonRequest final : public http::Exchange {
 public:
  JsonRequest(CallPtr call, std::unique_ptr<http::Exchange> frames)
      : call_(std::move(call)), frames_(std::move(frames)) {}

  void on_body(ByteView bytes) override {
    for (std::string_view rest = as_text(bytes); !rest.empty() && call_->is_open();) {
      const auto object = splitter_.next(rest);
      if ((object ? *object : splitter_.kept()).size() > kJsonBytesMax)
        return call_->fail(failure_of(Refusal::kTooLarge));
      if (object) pass_on(*object);
    }
  }
  void on_end() override {
    has_ended_ = true;
    if (!call_->is_open()) return;
    if (!splitter_.kept().empty()) pass_on(splitter_.kept());
    if (!has_object_ && !call_->method.open_stream) pass_on("{}");
    frames_->on_end();
  }
  void on_closing() override { frames_->on_closing(); }
  std::optional<size_t> kept_bytes() const override {
    const size_t bytes = splitter_.kept().size() + call_->request.size();
    return has_ended_ || (bytes == 0 && call_->method.open_stream) ? std::nullopt
                                                                   : std::optional(bytes);
  }

 private:
  void pass_on(std::string_view object) {
    has_object_ = true;
    const Result<std::string> message = protobuf_of(object, call_->method.request);
    if (!message) return call_->fail({Code::kInvalidArgument, "kahuna: " + message.error().text});
    frames_->on_body(as_bytes(grpc::frame_head(message->size()) + *message));
  }

  const CallPtr call_;
  const std::unique_ptr<http::Exchange> frames_;
  JsonSplitter splitter_;
  bool has_object_ = false, has_ended_ = false;
};

}  // namespace

std::shared_ptr<http::Response> response_in_json(Clock& clock, const Method& method,
                                                 const http::Head& head,
                                                 std::shared_ptr<http::Response> response) {
  auto json = std::make_shared<JsonResponse>(clock, method, std::move(response));
  if (method.span == Span::kStream && http::is_proxied(head)) json->keep_alive();
  return json;
}

std::unique_ptr<http::Exchange> request_in_json(CallPtr call,
                                                std::unique_ptr<http::Exchange> frames) {
  return std::make_unique<JsonRequest>(std::move(call), std::move(frames));
}

void respond_json(http::Response& response, int status, std::string_view json) {
  response.respond(status, {{"content-type", "application/json"}}, json);
}

std::string json_of(const Failure& failure) {
  return text::Object()
      .text("error", failure.text)
      .number("code", failure.code)
      .text("message", failure.text)
      .json();
}

}  // namespace kahuna::gateway::etcd
