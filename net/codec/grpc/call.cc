#include "net/codec/grpc/call.h"

#include <utility>

#include "runtime/timer.h"

namespace kahuna::gateway::grpc {
namespace {

class Call final : public http::Exchange {
 public:
  Call(Clock& clock, std::shared_ptr<Responder> responder, std::shared_ptr<Handler> handler)
      : responder_(std::move(responder)),
        handler_(std::move(handler)),
        reader_(handler_->long_bytes_max()),
        timer_(clock) {}

  void on_body(ByteView bytes) override {
    if (!responder_->is_open()) return;
    reader_.add(bytes);
    advance();
  }
  void on_end() override {
    has_ended_ = true;
    advance();
  }
  void on_closing() override { handler_->on_closing(); }
  std::optional<size_t> kept_bytes() const override {
    const size_t bytes = reader_.kept_bytes() + handler_->kept_bytes();
    return bytes > 0 ? std::optional(bytes) : std::nullopt;
  }

 private:
  // Neither the handler nor the client signals that it has room again, so the call polls.
  static constexpr Duration kFullInterval = Duration::millis(5);

  void advance() {
    if (timer_.is_pending()) return;
    // A few bytes of gzip unpack to megabytes, so other clients get a turn in between.
    for (size_t bytes = 0; responder_->is_open();) {
      if (handler_->is_full() || bytes > kMessageBytesMax) return wait();
      auto message = reader_.next();
      if (!message) return responder_->finish(Code::kUnimplemented, message.error().text);
      if (!*message) break;
      bytes += (*message)->is_cut ? kMessageBytesMax : (*message)->bytes.size();
      handler_->on_message(std::move(**message));
    }
    if (!has_ended_ || !responder_->is_open()) return;
    // A message that is cut off may have lost anything.
    if (reader_.kept_bytes() > 0)
      return responder_->finish(Code::kCancelled, "the last message is incomplete");
    handler_->on_half_close();
  }
  void wait() {
    responder_->response().pause_body();
    timer_.start_after(kFullInterval, [this] {
      handler_->resume();
      if (!handler_->is_full()) responder_->response().resume_body();
      advance();
    });
  }

  const std::shared_ptr<Responder> responder_;
  const std::shared_ptr<Handler> handler_;
  FrameReader reader_;
  Timer timer_;  // pending: messages wait for the handler
  bool has_ended_ = false;
};

}  // namespace

std::unique_ptr<http::Exchange> make_call(Clock& clock, std::shared_ptr<Responder> responder,
                                          std::shared_ptr<Handler> handler) {
  return std::make_unique<Call>(clock, std::move(responder), std::move(handler));
}

}  // namespace kahuna::gateway::grpc
