#include "kahuna/node/transport/dialer.h"

#include <algorithm>

#include "kahuna/node/transport/relays.h"
#include "net/codec/slow_frame.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {

Dialer::Dialer(Host& host, Hooks& hooks, std::string name, std::vector<Address> addresses,
               std::optional<Duration> patience)
    : host_(host),
      hooks_(hooks),
      name_(std::move(name)),
      addresses_(std::move(addresses)),
      random_(host.random((patience ? "dialer/requests/" : "dialer/") + name_)),
      liveness_(*host.clock,
                [this] {
                  SOMETIMES(peer_connection_dead);
                  drop("it does not answer pings");
                }),
      down_since_(host.clock->now()) {
  CHECK(!addresses_.empty());
  if (patience) bound_.emplace(*patience);
  connect();
}

Result<> Dialer::send(codec::FrameKind kind, ByteView payload) {
  if (!up_) return fail(ErrorCode::kUnavailable, "no connection to node '" + name_ + "'");
  Result<> sent = admits() ? connection_->send(kind, payload)
                           : fail(ErrorCode::kOverloaded,
                                  "the connection to node '" + name_ + "' is congested");
  liveness_.on_use();  // refused too: it may be dead
  return sent;
}

bool Dialer::admits() {
  if (!bound_ ||
      bound_->admits(host_.clock->now(), connection_->sent_bytes(), connection_->unsent_bytes()))
    return true;
  SOMETIMES(forwarded_requests_would_wait);
  return false;
}

void Dialer::probe() {
  if (up_) liveness_.on_use();
}

void Dialer::hang_up() {
  if (up_) drop("another connection to it has failed");
}

void Dialer::retry_now() {
  if (requests) requests->retry_now();
  if (!connection_ && timer_.is_pending()) timer_.start_after(Duration(), [this] { connect(); });
}

void Dialer::look_at(std::vector<Address> addresses) {
  CHECK(!addresses.empty());
  if (addresses == addresses_) return;
  const bool stays = address() == addresses.front();
  addresses_ = std::move(addresses);
  at_ = 0;
  if (stays) return;
  back_off_ = kFastRetries;
  attempt_.emplace();  // ignores a connect that is under way
  if (up_) return drop("it has moved to " + to_string(address()));
  connection_.reset();
  retry_later();
}

void Dialer::connect() {
  relay_.clear();
  awaits_relay_ = false;
  connect_to(address());
}

bool Dialer::connect_by_relay() {
  if (host_.clock->now() - down_since_ < kRelayAfter) return false;
  const std::vector<const Dialer*> relays = hooks_.relays_for(*this);
  if (relays.empty()) return false;
  const Dialer& chosen = *relays[relay_attempts_++ % relays.size()];
  timer_.cancel();
  relay_ = chosen.name();
  awaits_relay_ = true;
  connect_to(chosen.address());
  return true;
}

void Dialer::connect_to(const Address& address) {
  host_.network->connect(address, kConnectTimeout,
                         attempt_->guard([this](Result<std::unique_ptr<Stream>> stream) {
                           if (!stream) return drop(stream.error().text);
                           if (!awaits_relay_) return greet(std::move(*stream));
                           begin(std::move(*stream), codec::FrameKind::kRelay,
                                 encode_relay_request({member, hooks_.greeting(*this)}));
                         }));
}

void Dialer::greet(std::unique_ptr<Stream> stream) {
  begin(std::move(stream), codec::FrameKind::kHello, encode_hello(hooks_.greeting(*this)));
}

void Dialer::begin(std::unique_ptr<Stream> stream, codec::FrameKind kind,
                   const std::string& payload) {
  connection_ = std::make_unique<codec::FrameConnection>(*host_.scheduler, std::move(stream), *this,
                                                         codec::FrameConnection::Options{});
  handshake_began_ = host_.clock->now();
  (void)connection_->send(kind, as_bytes(payload));
  timer_.start_after(kGreetTimeout, [this] {
    SOMETIMES(peer_never_greeted);
    drop("it accepts connections, but does not answer");
  });
}

void Dialer::check_direct_link() {
  SOMETIMES(peer_reached_through_a_relay);
  const auto next_address = [this, turn = size_t{0}]() mutable {
    return addresses_[turn++ % addresses_.size()];
  };
  direct_ = std::make_unique<LinkCheck>(host_, name_, next_address, [this] {
    SOMETIMES(direct_link_is_back);
    drop("the direct link works again");
  });
}

void Dialer::retry_later() {
  // Full jitter between half and whole, so that two nodes do not knock in step.
  const auto nanos = static_cast<uint64_t>(back_off_.next().nanos());
  timer_.start_after(Duration::nanos(static_cast<int64_t>(random_.between(nanos / 2, nanos))),
                     [this] { connect(); });
}

// The next place is tried at once, then a relay, and the first place again after a pause.
void Dialer::look_elsewhere() {
  if (!relay_.empty()) return retry_later();
  at_ = (at_ + 1) % addresses_.size();
  if (at_ == 0) return connect_by_relay() ? void() : retry_later();
  const Backoff pause = std::exchange(back_off_, kFastRetries);
  retry_later();
  back_off_ = pause;
}

void Dialer::drop(std::string why) {
  // A relay that refuses says nothing about the peer.
  if (!awaits_relay_) trouble_ = std::move(why);
  direct_.reset();
  liveness_.end();
  connection_.reset();
  const bool was_up = std::exchange(up_, false);
  outbox.clear();
  if (!was_up) return look_elsewhere();
  down_since_ = host_.clock->now();
  retry_later();
  hooks_.on_down(*this);
}

void Dialer::on_partial_frame(codec::FrameConnection&) {
  if (up_) liveness_.on_heard();
}

void Dialer::on_frame(codec::FrameConnection&, codec::FrameKind kind, ByteView payload) {
  if (kind == codec::FrameKind::kPong && !codec::says_receiving(payload))
    if (const auto age = liveness_.ping_age()) round_trips_.note(*age);
  if (up_) liveness_.on_heard();
  if (up_) hooks_.on_heard(*this);
  if (up_ && kind == codec::FrameKind::kResponse) return hooks_.on_response(*this, payload);
  if (up_ && kind == codec::FrameKind::kPong) return;
  if (awaits_relay_ && kind == codec::FrameKind::kRelay) {
    awaits_relay_ = false;
    return greet(hooks_.secure(connection_->release()));
  }
  std::string why = kStrangeAnswer;
  if (!up_ && !awaits_relay_ && kind == codec::FrameKind::kHello) {
    auto hello = decode_hello(payload);
    if (auto proven = hello ? hooks_.validate_certificate(*hello, *connection_) : Result<>();
        !proven) {
      back_off_ = kSlowRetries;
      return drop(std::move(proven.error().text));
    }
    if (hello && hello->refused.empty()) {
      timer_.cancel();
      auto accepted = hooks_.on_greeted(*this, *hello);
      if (accepted) {
        up_ = true;
        trouble_.clear();
        liveness_.begin(*connection_);
        back_off_ = kFastRetries;
        if (!relay_.empty()) check_direct_link();
        return;
      }
      why = accepted.error().text;
    }
    if (hello && !hello->refused.empty()) {
      hooks_.on_refused(*this, *hello);
      why = "it refuses: " + hello->refused;
    }
    // Only the check of a new boot ends soon (peers/README.md, CPY3).
    if (!hello || hello->refused_code != ErrorCode::kInUse) back_off_ = kSlowRetries;
  }
  drop(std::move(why));
}

void Dialer::on_disconnect(codec::FrameConnection&, Error reason) {
  drop("the connection is lost: " + reason.text);
}

}  // namespace kahuna::node
