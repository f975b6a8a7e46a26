// Calls with one request.
#include <utility>

#include "kahuna/gateway/grpc/handlers.h"

namespace kahuna::gateway::grpc {
namespace {

// A page is sent when the client has taken most of those before it.
constexpr size_t kUnsentMax = size_t{4} << 20;
constexpr Duration kUnsentInterval = Duration::millis(5);

void reply_once(Suspend s, compat::Operations& operations, const Method& method,
                const Fields& request, Line& line) {
  const std::string reply = method.run(s, operations, request);
  if (reply.size() > Line::kReplyBytesMax)
    return line.finish(Code::kResourceExhausted,
                       "the reply has more than 4 MiB: ask for less at once");
  line.send(reply);
  line.finish(Code::kOk);
}

void reply_in_pages(Suspend s, compat::Operations& operations, const Method& method,
                    const Fields& request, Line& line) {
  std::optional<std::string> cursor;
  do {
    for (const std::string& reply : method.next_page(s, operations, request, cursor))
      line.send(reply);
    while (line.is_open() && line.unsent_bytes() > kUnsentMax)
      s.sleep_until(s.fibers().clock().now() + kUnsentInterval);
  } while (cursor && line.is_open());
  line.finish(Code::kOk);
}

class OneRequest final : public Handler {
 public:
  OneRequest(const Context& context, std::shared_ptr<Line> line, const Method& method)
      : fibers_(context.fibers),
        operations_(context.operations),
        line_(std::move(line)),
        method_(method) {}

  void on_message(Message message) override {
    if (message.is_cut)
      return line_->finish(Code::kResourceExhausted, "the request has more than 4 MiB");
    if (std::exchange(has_request_, true))
      return line_->finish(Code::kInvalidArgument, "the method takes one request");
    request_ = std::move(message.bytes);
  }

  size_t kept_bytes() const override { return request_.size(); }

  void on_half_close() override {
    if (!has_request_) return line_->finish(Code::kInvalidArgument, "the request is missing");
    fibers_.spawn("grpc", [line = line_, operations = operations_, &method = method_,
                           bytes = std::exchange(request_, {})](Suspend s) {
      const Fields request(bytes);
      if (!request.is_valid())
        return line->finish(Code::kInvalidArgument, "the request is no protobuf message");
      if (const Result<> taken = line->charge->take(memory_of_items(request)); !taken)
        return line->finish(taken.error().code == ErrorCode::kOverloaded ? Code::kUnavailable
                                                                         : Code::kResourceExhausted,
                            taken.error().text);
      s.set_charge(line->charge);
      (method.run ? reply_once : reply_in_pages)(s, *operations, method, request, *line);
    });
  }

 private:
  Fibers& fibers_;
  const std::shared_ptr<compat::Operations> operations_;
  const std::shared_ptr<Line> line_;
  const Method& method_;
  std::string request_;
  bool has_request_ = false;
};

}  // namespace

std::shared_ptr<Handler> handle_method(const Context& context, std::shared_ptr<Line> line,
                                       const Method& method) {
  return std::make_shared<OneRequest>(context, std::move(line), method);
}

}  // namespace kahuna::gateway::grpc
