#include "net/codec/silence.h"

#include <algorithm>
#include <utility>

namespace kahuna::codec {

void Silence::reset(Duration round_trip) {
  timer_.cancel();
  state_ = State::kAnswering;
  is_last_answered_ = true;
  ping_due_ = clock_.now() + kQuiet;
  pinged_at_.reset();
  round_trips_.fill(round_trip);
  measured_at_ = clock_.now();
}

void Silence::on_request() {
  if (state_ != State::kAnswering) return;
  if (std::exchange(is_last_answered_, false))
    ping_due_ = std::max(ping_due_, clock_.now() + kWait);
  if (!timer_.is_pending()) check_later();
}

void Silence::on_heard() {
  is_last_answered_ = true;
  ping_due_ = clock_.now() + kQuiet;
  if (std::exchange(state_, State::kAnswering) != State::kAnswering) check_later();
}

void Silence::on_slow_frame() {
  on_heard();
  ping_due_ = clock_.now() + kQuietOnSlowLink;
}

void Silence::on_pong() {
  on_heard();
  ping_due_ = clock_.now() + kQuietAfterPong;
  const auto sent = std::exchange(pinged_at_, std::nullopt);
  if (!sent) return;
  const Duration expected = std::ranges::min(round_trips_);
  round_trips_ = {round_trips_[1], clock_.now() - *sent};
  measured_at_ = clock_.now();
  const auto [before, last] = round_trips_;
  const bool has_risen = last > expected * 2 + kWait;
  const bool is_falling = last > kOldRoundTripMax && before > last * 2;
  if (!has_risen && !is_falling) return;
  // Another ping shows whether the link is slow, or one of the two nodes was paused.
  pinged_at_ = clock_.now();
  hooks_.ping();
}

void Silence::check_later() {
  timer_.start_at(std::max(ping_due_, clock_.now()), [this] { check(); });
}

void Silence::check() {
  if (clock_.now() < ping_due_) return check_later();
  if (!hooks_.is_awaited()) return;
  state_ = State::kPinged;
  pinged_at_ = clock_.now();
  if (clock_.now() - measured_at_ > kRoundTripOldAfter)
    for (Duration& each : round_trips_) each = std::min(each, kOldRoundTripMax);
  const Duration step = kPingTimeout / 2 + std::ranges::min(round_trips_);
  timer_.start_after(step, [this, step] {
    timer_.start_after(step, [this] {
      state_ = State::kSilent;
      hooks_.on_silent();
    });
  });
  hooks_.ping();
}

}  // namespace kahuna::codec
