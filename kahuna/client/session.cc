#include "kahuna/client/session.h"

#include <algorithm>

#include "runtime/check.h"
#include "runtime/levels.h"
#include "runtime/probe.h"
#include "runtime/reason_texts.h"

namespace kahuna::client {
namespace {

constexpr uint32_t kProtocol = 1;
constexpr Duration kRestMin = Duration::millis(10);
constexpr Duration kRestMax = Duration::millis(250);
constexpr uint32_t kRestDoublingsMax = 5, kLateHandshakesMax = 2;
static_assert(kRestMin.nanos() << kRestDoublingsMax >= kRestMax.nanos());

}  // namespace

Session::Session(const Host& host, Owner& owner, size_t index, Address address,
                 const Options& options)
    : host_(host),
      owner_(owner),
      index_(index),
      address_(std::move(address)),
      options_(options),
      random_(host.random("client-session", index)),
      liveness_(*host.clock,
                [this] {
                  SOMETIMES(client_session_dead);
                  lose(Error(ErrorCode::kTimeout, to_string(address_) + " does not answer pings"));
                }),
      silence_(*host.clock,
               {.is_awaited = [this] { return owner_.is_awaited(*this); },
                .ping = [this] { (void)connection_->send(codec::FrameKind::kPing, {}); },
                .on_silent = [this] { owner_.on_session_silent(); }}),
      self_(std::make_shared<Session*>(this)) {}

Session::~Session() {
  *self_ = nullptr;
  host_.clock->cancel(greeting_timer_);
}

void Session::enter(State state) {
  state_ = state;
  awaits_watermark_ = false;
  slow_frame_ = {};
  credit.return_all();
  silence_.reset(connect_time_);
  since_ = host_.clock->now();
}

void Session::open() {
  CHECK_EQ(state_, State::kIdle);
  enter(State::kConnecting);
  opened_at_ = since_;
  host_.network->connect(address_, options_.connect_timeout,
                         [self = self_](Result<std::unique_ptr<Stream>> stream) {
                           if (*self) (*self)->connected(std::move(stream));
                         });
}

void Session::connected(Result<std::unique_ptr<Stream>> stream) {
  CHECK_EQ(state_, State::kConnecting);
  if (!stream) return lose(stream.error());
  connect_time_ = host_.clock->now() - opened_at_;
  enter(State::kGreeting);
  if (options_.tls)
    stream = tls::as_client(host_, std::move(*stream), *options_.tls, address_.host);
  connection_ = std::make_unique<codec::FrameConnection>(
      *host_.scheduler, std::move(*stream), *this,
      codec::FrameConnection::Options{options_.unsent_bytes_max});
  flatbuffers::FlatBufferBuilder builder(128);
  flatbuffers::Offset<flatbuffers::String> user, secret;
  if (!options_.credentials.empty()) {
    user = builder.CreateString(options_.credentials.user);
    secret = builder.CreateString(options_.credentials.secret);
  }
  wire::HelloBuilder greeting(builder);
  greeting.add_user(user);
  greeting.add_secret(secret);
  greeting.add_protocol(kProtocol);
  greeting.add_role(wire::Role::Client);
  greeting.add_cluster(owner_.expected_cluster().value());
  greeting.add_level(kCurrentSemanticLevel.value());
  greeting.add_watermark(owner_.watermark().value());
  greeting.add_hears_members(true);
  builder.Finish(greeting.Finish());
  const ByteView hello(reinterpret_cast<const std::byte*>(builder.GetBufferPointer()),
                       builder.GetSize());
  if (Result<> sent = connection_->send(codec::FrameKind::kHello, hello); !sent) {
    return lose(sent.error());
  }
  // Handshakes queue up when many clients connect at once. Giving up early would add to the queue.
  const Duration patience =
      options_.connect_timeout * (options_.tls ? int64_t{3} << late_handshakes_ : 1);
  greeting_timer_ = host_.clock->call_at(host_.clock->now() + patience, [this] {
    greeting_timer_ = 0;
    SOMETIMES(client_greeting_unanswered);
    late_handshakes_ = std::min(late_handshakes_ + 1, kLateHandshakesMax);
    lose(Error(ErrorCode::kTimeout, to_string(address_) + " accepted but did not answer"));
  });
}

void Session::drop() {
  if (state_ == State::kIdle || state_ == State::kConnecting) return;
  liveness_.end();
  connection_.reset();
  host_.clock->cancel(std::exchange(greeting_timer_, 0));
  enter(State::kIdle);
  rest();
}

void Session::rest() {
  const uint32_t doublings = std::min(failures_++, kRestDoublingsMax);
  const Duration longest = std::min(Duration::nanos(kRestMin.nanos() << doublings), kRestMax);
  const auto half = static_cast<uint64_t>(longest.nanos() / 2);
  retry_at_ =
      host_.clock->now() + Duration::nanos(static_cast<int64_t>(half + random_.below(half + 1)));
}

void Session::lose(const Error& reason) {
  const State was = state_;
  if (was != State::kReady) connect_error_ = reason;
  liveness_.end();
  connection_.reset();
  host_.clock->cancel(std::exchange(greeting_timer_, 0));
  enter(State::kIdle);
  rest();
  owner_.on_session_lost(*this, was, reason);
}

Result<> Session::send(ByteView request) {
  CHECK_EQ(state_, State::kReady);
  Result<> sent = connection_->send(codec::FrameKind::kRequest, request);
  expect_answer();
  return sent;
}

void Session::ask_for_watermark() {
  CHECK_EQ(state_, State::kReady);
  if (!awaits_watermark_)
    awaits_watermark_ = connection_->send(codec::FrameKind::kPing, {}).has_value();
  expect_answer();
}

void Session::expect_answer() {
  liveness_.on_use();
  silence_.on_request();
}

void Session::on_partial_frame(codec::FrameConnection&) {
  if (slow_frame_.on_part(host_.clock->now())) on_slow_frame();
}

void Session::on_slow_frame() {
  slow_frame_at_ = host_.clock->now();
  liveness_.on_heard();
  silence_.on_slow_frame();
}

void Session::on_frame(codec::FrameConnection&, codec::FrameKind kind, ByteView payload) {
  slow_frame_.on_frame(host_.clock->now());
  if (kind == codec::FrameKind::kPong && codec::says_receiving(payload)) return on_slow_frame();
  liveness_.on_heard();
  kind == codec::FrameKind::kPong ? silence_.on_pong() : silence_.on_heard();
  if (state_ == State::kGreeting && kind == codec::FrameKind::kHello) return on_hello(payload);
  if (state_ == State::kReady && kind == codec::FrameKind::kResponse) {
    return on_response_frame(payload);
  }
  if (state_ == State::kReady && kind == codec::FrameKind::kPong) {
    awaits_watermark_ = false;
    const bool has_watermark = payload.size() >= sizeof(uint64_t);
    return owner_.on_pong(
        *this, Watermark(has_watermark ? flatbuffers::ReadScalar<uint64_t>(payload.data()) : 0));
  }
  if (state_ == State::kReady && kind == codec::FrameKind::kHello) {
    const wire::Hello* hello = verified_hello(payload);
    return hello ? owner_.on_members(*this, *hello) : void();
  }
  lose(Error(ErrorCode::kDamaged, to_string(address_) + " sent an unexpected frame"));
}

void Session::on_disconnect(codec::FrameConnection&, Error reason) {
  lose(reason);
}

const wire::Hello* Session::verified_hello(ByteView payload) {
  flatbuffers::Verifier verifier(reinterpret_cast<const uint8_t*>(payload.data()), payload.size());
  if (!verifier.VerifyBuffer<wire::Hello>()) {
    lose(Error(ErrorCode::kDamaged, to_string(address_) + " sent a malformed handshake"));
    return nullptr;
  }
  const auto& hello = *flatbuffers::GetRoot<wire::Hello>(payload.data());
  const ClusterId expected = owner_.expected_cluster();
  if (expected && hello.cluster() != 0 && hello.cluster() != expected.value()) {
    lose(Error(ErrorCode::kWrongCluster, Reason::kOtherCluster,
               to_string(address_) + kOtherClusterText +
                   "; check the endpoints, or restart this client if the cluster was restored"));
    return nullptr;
  }
  if (hello.refused() && hello.refused()->size() > 0) {
    lose(Error(ErrorCode::kUnavailable, reason_or_of_text({}, hello.refused()->string_view()),
               to_string(address_) + " refused us: " + hello.refused()->str()));
    return nullptr;
  }
  if (hello.protocol() != kProtocol || hello.role() != wire::Role::Node) {
    lose(Error(ErrorCode::kVersion, to_string(address_) + " speaks protocol " +
                                        std::to_string(hello.protocol()) + ", we speak 1"));
    return nullptr;
  }
  if (hello.level() < kOldestLiveLevel.value()) {
    lose(Error(ErrorCode::kVersion,
               to_string(address_) + " runs a release before 0.5.0; upgrade the cluster, or use "
                                     "the program or library of that release"));
    return nullptr;
  }
  has_cluster_ = hello.cluster() != 0;
  return &hello;
}

void Session::on_hello(ByteView payload) {
  const wire::Hello* hello = verified_hello(payload);
  if (!hello) return;
  host_.clock->cancel(std::exchange(greeting_timer_, 0));
  failures_ = late_handshakes_ = 0;
  connect_error_.reset();
  connect_time_ = std::min(connect_time_, host_.clock->now() - since_);
  enter(State::kReady);
  liveness_.begin(*connection_);
  owner_.on_session_ready(*this, *hello);
}

void Session::on_response_frame(ByteView payload) {
  flatbuffers::Verifier verifier(reinterpret_cast<const uint8_t*>(payload.data()), payload.size());
  if (!verifier.VerifyBuffer<wire::Response>()) {
    return lose(Error(ErrorCode::kDamaged, to_string(address_) + " sent a malformed response"));
  }
  owner_.on_response(*this, *flatbuffers::GetRoot<wire::Response>(payload.data()));
}

}  // namespace kahuna::client
