// Notices within an election timeout that a peer has stopped answering, so that requests can go
// elsewhere. Unlike Liveness it closes nothing, so a false alarm costs little.
//
// 1. A peer is pinged when a request has waited for kWait, and nothing has arrived for kQuiet. So
//    neither a busy nor an idle connection carries pings.
// 2. A peer is silent when the ping stays unanswered for kPingTimeout plus two round trips. Anything
//    that arrives ends the silence. So a peer whose requests are merely slow is never silent.
// 3. The timeout passes in two steps, so a process that was paused reads its input first.
// 4. An old round trip counts as kOldRoundTripMax at most, since a fault may have caused it.
#pragma once

#include <array>
#include <functional>
#include <optional>

#include "runtime/timer.h"

namespace kahuna::codec {

class Silence {
 public:
  static constexpr Duration kWait = Duration::millis(50);
  static constexpr Duration kQuiet = Duration::millis(300);
  static constexpr Duration kQuietAfterPong = Duration::millis(500);  // paces long polls
  static constexpr Duration kQuietOnSlowLink = Duration::seconds(1);
  static constexpr Duration kPingTimeout = Duration::millis(150);
  static constexpr Duration kRoundTripOldAfter = Duration::seconds(5);
  static constexpr Duration kOldRoundTripMax = Duration::millis(200);

  struct Hooks {
    std::function<bool()> is_awaited;  // a request has no response yet
    std::function<void()> ping;
    std::function<void()> on_silent;
  };

  // `clock` outlives this. The hooks must not destroy this.
  Silence(Clock& clock, Hooks hooks) : clock_(clock), hooks_(std::move(hooks)) {}

  // Starts over for a new connection, or for none.
  void reset(Duration round_trip = {});
  void on_request();
  void on_heard();
  void on_pong();
  // Bytes of a slow frame have moved (slow_frame.h). A lost packet stalls such a link for long.
  void on_slow_frame();
  bool is_silent() const { return state_ == State::kSilent; }

 private:
  enum class State : uint8_t { kAnswering, kPinged, kSilent };

  void check_later();
  void check();

  Clock& clock_;
  const Hooks hooks_;
  State state_ = State::kAnswering;
  bool is_last_answered_ = true;  // something has arrived since the last request
  Time ping_due_;
  std::optional<Time> pinged_at_;  // of the last ping, until its pong
  // The last two. The shorter one counts, since a pause of the peer says nothing about the link.
  std::array<Duration, 2> round_trips_;
  Time measured_at_;
  Timer timer_{clock_};
};

}  // namespace kahuna::codec
