// Decides whether a loop sends its Raft messages by its own links, or by those of the main loop. Pure.
//
// The main loop sends the messages of several loops in one packet. That pays while their appends share the
// journal's batches, since they then work in step, and wait for the disk anyway. A lone request is quicker by the
// loop's own link, and many bytes would make the main loop a bottleneck.
//
// A change of the path may reorder messages, which costs Raft a round trip. So changes are rare.
#pragma once

#include <cstddef>

#include "runtime/time.h"

namespace kahuna::node {

class LinkChoice {
 public:
  static constexpr Duration kWindow = Duration::millis(500);
  static constexpr size_t kNodeBytesMax = size_t{32} << 20;  // of all loops, in a window

  explicit LinkChoice(size_t loops) : bytes_max_(kNodeBytesMax / loops) {}

  // `shared` of so many appends were synced beside those of another loop.
  void note_synced(size_t appends, size_t shared) {
    appends_ += appends;
    shared_appends_ += shared;
  }
  // Counts the frame.
  bool uses_main_loop(Time now, size_t frame_bytes) {
    if (now >= window_end_) end_window(now);
    bytes_ += frame_bytes;
    return uses_main_loop_;
  }

 private:
  void end_window(Time now) {
    const bool is_recent = now < window_end_ + kWindow;
    const size_t quarters_min = uses_main_loop_ ? 1 : 3;
    uses_main_loop_ = is_recent && 4 * shared_appends_ > quarters_min * appends_ &&
                      bytes_ <= (uses_main_loop_ ? bytes_max_ : bytes_max_ / 2);
    appends_ = shared_appends_ = bytes_ = 0;
    window_end_ = now + kWindow;
  }

  size_t bytes_max_;
  size_t appends_ = 0, shared_appends_ = 0, bytes_ = 0;  // in this window
  Time window_end_;
  bool uses_main_loop_ = false;
};

}  // namespace kahuna::node
