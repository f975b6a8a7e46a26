// Calls with one request.
#include <utility>

#include "kahuna/gateway/grpc/handlers.h"
#include "net/codec/http/charged_exchange.h"

namespace kahuna::gateway::grpc {
namespace {

// A page is sent when the client has taken most of those before it.
constexpr size_t kUnsentPageBytesMax = size_t{4} << 20;
constexpr Duration kUnsentInterval = Duration::millis(5);

void reply_once(Suspend s, compat::Operations& operations, const Method& method,
                const Fields& request, Responder& responder) {
  const std::string reply = method.run(s, operations, request);
  if (reply.size() > Responder::kReplyBytesMax)
    return responder.finish(Code::kResourceExhausted,
                            "the reply has more than 4 MiB: request less at once");
  responder.send(reply);
  responder.finish(Code::kOk);
}

void reply_in_pages(Suspend s, compat::Operations& operations, const Method& method,
                    const Fields& request, Responder& responder) {
  std::optional<std::string> cursor;
  do {
    for (const std::string& reply : method.next_page(s, operations, request, cursor))
      responder.send(reply);
    while (responder.is_open() && responder.unsent_bytes() > kUnsentPageBytesMax)
      s.sleep_until(s.fibers().clock().now() + kUnsentInterval);
  } while (cursor && responder.is_open());
  responder.finish(Code::kOk);
}

class OneRequest final : public Handler {
 public:
  OneRequest(const Context& context, std::shared_ptr<Responder> responder, const Method& method)
      : fibers_(context.fibers),
        operations_(context.operations),
        responder_(std::move(responder)),
        method_(method) {}

  void on_message(Message message) override {
    if (message.is_cut)
      return responder_->finish(Code::kResourceExhausted, "the request has more than 4 MiB");
    if (std::exchange(has_request_, true))
      return responder_->finish(Code::kInvalidArgument, "the method takes one request");
    request_ = std::move(message.bytes);
  }

  size_t kept_bytes() const override { return request_.size(); }

  void on_half_close() override {
    if (!has_request_) return responder_->finish(Code::kInvalidArgument, "the request is missing");
    fibers_.spawn("grpc", [responder = responder_, operations = operations_, &method = method_,
                           bytes = std::exchange(request_, {})](Suspend s) {
      const Fields request(bytes);
      if (!request.is_valid())
        return responder->finish(Code::kInvalidArgument, "the request is not a protobuf message");
      if (const Result<> taken = http::charge_items(*responder->charge, memory_of_items(request));
          !taken)
        return responder->finish(taken.error().code == ErrorCode::kOverloaded
                                     ? Code::kUnavailable
                                     : Code::kResourceExhausted,
                                 taken.error().text);
      s.set_charge(responder->charge);
      (method.run ? reply_once : reply_in_pages)(s, *operations, method, request, *responder);
    });
  }

 private:
  Fibers& fibers_;
  const std::shared_ptr<compat::Operations> operations_;
  const std::shared_ptr<Responder> responder_;
  const Method& method_;
  std::string request_;
  bool has_request_ = false;
};

}  // namespace

std::shared_ptr<Handler> handle_method(const Context& context, std::shared_ptr<Responder> responder,
                                       const Method& method) {
  return std::make_shared<OneRequest>(context, std::move(responder), method);
}

}  // namespace kahuna::gateway::grpc
