#include "kahuna/node/transport/relays.h"

#include <cstring>
#include <utility>

#include "net/codec/frame.h"
#include "runtime/probe.h"

namespace kahuna::node {

std::string encode_relay_request(const RelayRequest& request) {
  const uint64_t target = request.target.value();
  return std::string(reinterpret_cast<const char*>(&target), sizeof target) +
         encode_hello(request.sender);
}

Result<RelayRequest> decode_relay_request(ByteView payload) {
  uint64_t target = 0;
  if (payload.size() <= sizeof target)
    return fail(ErrorCode::kInvalid, "the relay request is too short");
  std::memcpy(&target, payload.data(), sizeof target);
  ASSIGN_OR_RETURN(Hello sender, decode_hello(payload.subspan(sizeof target)));
  return RelayRequest{NodeId(target), std::move(sender)};
}

// One of the two streams of a pipe.
class Relays::Side final : public StreamHandler {
 public:
  // `close` destroys both sides.
  Side(const Clock& clock, Side& other, std::function<void()> close)
      : clock_(clock), other_(other), close_(std::move(close)), last_input_(clock.now()) {}

  void attach(std::unique_ptr<Stream> stream) {
    stream_ = std::move(stream);
    stream_->set_handler(this);
  }
  void send(ByteView bytes) {
    if (unsent_.empty()) bytes = bytes.subspan(stream_->write(bytes));
    unsent_ += as_text(bytes);
    if (!unsent_.empty()) other_.stream_->pause_reading();
  }
  Time last_input() const { return last_input_; }

  void on_data(ByteView bytes) override {
    last_input_ = clock_.now();
    if (other_.stream_) return other_.send(bytes);
    std::exchange(close_, {})();  // the sender did not wait for the answer
  }
  void on_writable() override {
    if (unsent_.empty()) return;
    unsent_.erase(0, stream_->write(as_bytes(unsent_)));
    if (unsent_.empty()) other_.stream_->resume_reading();
  }
  void on_closed(Error) override { std::exchange(close_, {})(); }

 private:
  const Clock& clock_;
  Side& other_;
  std::function<void()> close_;
  std::unique_ptr<Stream> stream_;  // null: still connecting
  std::string unsent_;
  Time last_input_;
};

struct Relays::Pipe {
  Pipe(const Clock& clock, const std::function<void()>& close)
      : sender(clock, target, close), target(clock, sender, close) {}
  Side sender, target;
};

Relays::Relays(Host& plain) : host_(plain) {}
Relays::~Relays() = default;

void Relays::open(std::unique_ptr<Stream> sender, const Address& target) {
  std::erase_if(pipes_, [now = host_.clock->now()](const auto& each) {
    return now - each.second->sender.last_input() > kSilenceMax;
  });
  if (pipes_.size() >= kConnectionsMax) return;
  const uint64_t id = next_++;
  std::shared_ptr<Pipe>& pipe = pipes_[id];
  pipe = std::make_shared<Pipe>(*host_.clock, [this, id] { pipes_.erase(id); });
  pipe->sender.attach(std::move(sender));
  auto on_connected = [this, id,
                       weak = std::weak_ptr(pipe)](Result<std::unique_ptr<Stream>> stream) {
    const std::shared_ptr<Pipe> waiting = weak.lock();
    if (!waiting) return;
    if (!stream) return static_cast<void>(pipes_.erase(id));
    SOMETIMES(node_relays_a_connection);
    waiting->target.attach(std::move(*stream));
    std::string answer;
    codec::append_frame(answer, codec::FrameKind::kRelay, {});
    waiting->sender.send(as_bytes(answer));
  };
  host_.network->connect(target, kConnectTimeout, std::move(on_connected));
}

}  // namespace kahuna::node
