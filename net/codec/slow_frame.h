// Notices a frame that takes long to arrive, such as a value of 1 MB on a link of 2 Mbit/s. Pings and
// pongs wait behind such a frame, so its bytes must count as signs of life:
//
// 1. The receiver of the frame counts them itself.
// 2. The sender cannot see them, since its kernel takes megabytes at once. So a node that receives a
//    slow frame sends it a pong with kReceiving for each kInterval in which bytes have arrived.
#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "runtime/bytes.h"
#include "runtime/time.h"

namespace kahuna::codec {

// The payload of a pong that answers no ping.
inline constexpr std::array kReceiving{std::byte{1}};

inline bool says_receiving(ByteView pong) {
  return std::ranges::equal(pong, kReceiving);
}

class SlowFrame {
 public:
  static constexpr Duration kInterval = Duration::millis(100);

  // A part of a frame has arrived. True once in each interval, unless the frame is younger than one.
  bool on_part(Time now) {
    if (!began_) began_ = noticed_ = now;
    if (now - noticed_ < kInterval) return false;
    noticed_ = now;
    return true;
  }
  // A frame is whole. Returns the time of its first bytes.
  Time on_frame(Time now) { return std::exchange(began_, std::nullopt).value_or(now); }

 private:
  std::optional<Time> began_;
  Time noticed_;
};

}  // namespace kahuna::codec
