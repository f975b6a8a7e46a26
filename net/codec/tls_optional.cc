#include "net/codec/tls_optional.h"

#include <utility>

#include "runtime/probe.h"
#include "runtime/reason.h"
#include "runtime/timer.h"

namespace kahuna::tls {

class OptionalStream final : public Stream, private StreamHandler {
 public:
  OptionalStream(const Host& host, std::unique_ptr<Stream> inner,
                 std::shared_ptr<PlainPolicy> policy)
      : host_(host), inner_(std::move(inner)), policy_(std::move(policy)) {
    inner_->set_handler(this);
  }
  ~OptionalStream() override {
    if (is_counted_) --policy_->accepted_;
  }

  void accept(const Context& context, const Serving& serving) {
    state_ = State::kUndecided;
    context_ = &context;
    serving_ = &serving;
  }
  void fall_back_to(const Address& address, Duration timeout) {
    fallback_ = address;
    timeout_ = timeout;
  }

  void set_handler(StreamHandler* handler) override { handler_ = handler; }
  size_t write(ByteView bytes) override {
    if (state_ == State::kEnded) return bytes.size();
    const size_t taken = state_ == State::kUndecided ? 0 : inner_->write(bytes);
    if (taken > 0) fallback_.reset();  // the handshake has ended
    owes_room_ |= taken < bytes.size();
    return taken;
  }
  size_t unsent_bytes() const override { return inner_->unsent_bytes(); }
  void pause_reading() override { is_paused_ = true, inner_->pause_reading(); }
  void resume_reading() override { is_paused_ = false, inner_->resume_reading(); }
  Address peer() const override { return inner_->peer(); }
  Certified certified() const override { return inner_->certified(); }
  bool is_encrypted() const override { return inner_->is_encrypted(); }
  void allow_half_close(Callback<void()> on_end) override {
    on_input_end_ = std::move(on_end);
    pass_half_close();
  }
  void end_writing() override { inner_->end_writing(); }
  void move_to(std::unique_ptr<Stream> /*self*/, size_t loop, Arrived arrived) override {
    if (state_ == State::kSecured) return move_stream(std::move(inner_), loop, std::move(arrived));
    if (state_ != State::kPlain) return;
    move_stream(std::move(inner_), loop,
                [policy = policy_, is_accepted = is_counted_, arrived = std::move(arrived)](
                    Host& there, std::unique_ptr<Stream> plain) mutable {
                  auto moved = std::make_unique<OptionalStream>(there, std::move(plain), policy);
                  moved->become_plain(is_accepted);
                  arrived(there, std::move(moved));
                });
  }

 private:
  enum class State : uint8_t { kUndecided, kSecured, kPlain, kEnded };
  static constexpr Duration kPolicyInterval = Duration::seconds(1);
  static constexpr std::string_view kRecordStart = "\x16\x03";

  void on_data(ByteView bytes) override {
    if (state_ == State::kUndecided) return decide(bytes);
    if (state_ == State::kEnded) return;
    if (state_ == State::kPlain && !policy_->is_allowed()) return close_forbidden();
    handler_->on_data(bytes);
  }
  void on_writable() override {
    if (state_ != State::kEnded && std::exchange(owes_room_, false)) handler_->on_writable();
  }
  void on_closed(Error reason) override {
    if (state_ == State::kEnded) return;
    if (fallback_ && reason.reason == Reason::kTlsMismatch && policy_->is_allowed())
      return connect_plain(*std::exchange(fallback_, std::nullopt));
    end(std::move(reason));
  }

  // A native frame may begin with these two bytes as its length, but then has 0 as its third.
  void decide(ByteView bytes) {
    first_ += as_text(bytes);
    if (kRecordStart.starts_with(first_)) return;
    const std::string first = std::exchange(first_, {});
    if ((first.starts_with(kRecordStart) && first[2] != '\0') || !policy_->is_allowed()) {
      state_ = State::kSecured;
      inner_ = as_server(host_, std::move(inner_), *context_, *serving_, first);
      adopt_inner();
      if (owes_room_) offer_room_later();
      return;
    }
    SOMETIMES(plain_connection_on_a_port_with_tls);
    become_plain(/*is_accepted=*/true);
    if (owes_room_) offer_room_later();
    handler_->on_data(as_bytes(first));
  }
  void connect_plain(const Address& address) {
    state_ = State::kUndecided;
    host_.network->connect(address, timeout_,
                           lifetime_.guard([this](Result<std::unique_ptr<Stream>> stream) {
                             if (!stream) return end({ErrorCode::kClosed, stream.error().text});
                             inner_ = *std::move(stream);
                             adopt_inner();
                             become_plain(/*is_accepted=*/false);
                             on_writable();
                           }));
  }

  void adopt_inner() {
    inner_->set_handler(this);
    if (is_paused_) inner_->pause_reading();
    if (on_input_end_) pass_half_close();
  }
  void pass_half_close() {
    inner_->allow_half_close([this] {
      if (state_ == State::kUndecided)
        return end({ErrorCode::kClosed, "the peer closed the connection"});
      if (auto on_end = std::exchange(on_input_end_, {}); on_end && state_ != State::kEnded)
        on_end();
    });
  }
  void offer_room_later() {
    host_.scheduler->post(lifetime_.guard([this] { on_writable(); }));
  }
  void become_plain(bool is_accepted) {
    state_ = State::kPlain;
    is_counted_ = is_accepted;
    if (is_counted_) ++policy_->accepted_;
    watch_policy();
  }
  void watch_policy() {
    timer_.start_after(kPolicyInterval,
                       [this] { policy_->is_allowed() ? watch_policy() : close_forbidden(); });
  }
  void close_forbidden() { end({ErrorCode::kClosed, "the cluster requires TLS now"}); }
  void end(Error reason) {
    state_ = State::kEnded;
    timer_.cancel();
    handler_->on_closed(std::move(reason));
  }

  const Host host_;
  std::unique_ptr<Stream> inner_;  // null after a move
  const std::shared_ptr<PlainPolicy> policy_;
  StreamHandler* handler_ = nullptr;
  State state_ = State::kSecured;
  const Context* context_ = nullptr;  // of a server
  const Serving* serving_ = nullptr;
  std::string first_;                // the bytes that do not decide yet
  std::optional<Address> fallback_;  // of a client, during its handshake
  Duration timeout_;
  Callback<void()> on_input_end_;
  bool is_paused_ = false, owes_room_ = false, is_counted_ = false;
  Timer timer_{*host_.clock};
  Lifetime lifetime_;
};

std::unique_ptr<Stream> as_optional_server(const Host& host, std::unique_ptr<Stream> stream,
                                           const Context& context, const Serving& serving,
                                           std::shared_ptr<PlainPolicy> policy) {
  auto optional = std::make_unique<OptionalStream>(host, std::move(stream), std::move(policy));
  optional->accept(context, serving);
  return optional;
}

std::unique_ptr<Stream> with_plain_fallback(const Host& plain, std::unique_ptr<Stream> secured,
                                            const Address& address, Duration timeout,
                                            std::shared_ptr<PlainPolicy> policy) {
  auto optional = std::make_unique<OptionalStream>(plain, std::move(secured), std::move(policy));
  optional->fall_back_to(address, timeout);
  return optional;
}

}  // namespace kahuna::tls
