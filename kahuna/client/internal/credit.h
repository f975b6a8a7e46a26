// The bytes of requests that a client may have on their way to one node. A write that has left the
// client is unknown until its answer. So the excess must wait in the client, where a timeout means that
// nothing was done.
//
// A node begins the requests of a connection in their order. So an answer shows that it has also taken
// all earlier requests, and a pong shows that it has read them. A request that waits for a lock
// therefore keeps no credit from the commit that would free that lock.
//
// The window follows the latency. For example, with a target of 125 ms and a node that serves
// 20 MB/s, it settles near 2.5 MB. It begins at its least size, since many clients may start at once.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "runtime/check.h"

namespace kahuna::client {

class Credit {
 public:
  // A request counts for so much beside its bytes.
  static constexpr uint64_t kRequestBytes = 256;
  static constexpr uint64_t kWindowMin = 64 << 10, kWindowMax = 16 << 20;

  // The place of a request among the bytes that were sent. All 0: the request has needed no credit.
  struct Spent {
    uint64_t end = 0, bytes = 0;
  };
  enum class Answer : uint8_t {
    kInTime,
    kLate,
    kWaited,   // for other clients, so its latency says nothing about the load
    kRefused,  // for overload; earlier requests may still be in the node's queue
  };

  // A request of any size may follow.
  bool has_room() const { return sent_ - taken_ < window_; }
  bool is_taken(const Spent& spent) const { return spent.end <= taken_; }
  uint64_t window() const { return window_; }

  Spent spend(size_t bytes) {
    CHECK(has_room());
    sent_ += bytes + kRequestBytes;
    return {.end = sent_, .bytes = bytes + kRequestBytes};
  }
  void on_answer(const Spent& spent, Answer answer) {
    CHECK_LE(spent.end, sent_);
    // A whole window of late answers halves it, and one of timely answers adds a quarter.
    if (answer == Answer::kLate || answer == Answer::kRefused)
      window_ -= std::min(spent.bytes / 2, window_ - kWindowMin);
    if (answer == Answer::kInTime && 2 * (sent_ - taken_) >= window_)
      window_ = std::min(window_ + (spent.bytes / 4), kWindowMax);
    if (is_taken(spent)) return;
    taken_ = answer == Answer::kRefused ? std::min(taken_ + spent.bytes, spent.end) : spent.end;
  }
  // The request has timed out without an answer. Its bytes may still be on their way.
  void on_timeout(const Spent& spent) { window_ -= std::min(spent.bytes, window_ - kWindowMin); }
  // After a pong, and for a new connection.
  void return_all() { taken_ = sent_; }

 private:
  uint64_t sent_ = 0, taken_ = 0, window_ = kWindowMin;
};

}  // namespace kahuna::client
