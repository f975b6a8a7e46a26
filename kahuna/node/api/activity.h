// Samples of one loop's recent work, for `kahuna top`: keys at their leader, users where they are
// authorized, and waits for locks. Its memory is bounded, and it uses none of the host's randomness.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "runtime/time.h"

namespace kahuna::node {

// Takes about 1,000 samples a second. Each stands for the events since the one before.
class Sampler {
 public:
  static constexpr size_t kSamplesMax = 4096, kNameBytesMax = 256;
  static constexpr Duration kWindow = Duration::seconds(3);

  struct Sample {
    Time at;
    std::string name;
    uint32_t weight = 1;
    bool writes = false;
  };

  // Counts an event. True: the caller must pass it to add().
  bool is_due() { return --countdown_ == 0; }
  // An empty name is not kept.
  void add(Time now, std::string_view name, bool writes);
  // Those of the window, and the seconds that they span.
  const std::deque<Sample>& recent(Time now);
  double seconds(Time now) const;

 private:
  void draw_countdown();

  std::deque<Sample> samples_;
  uint32_t stride_ = 1, drawn_ = 1, countdown_ = 1;
  uint64_t random_ = 0;
  Time last_, adapted_;
  uint32_t since_adapted_ = 0;
};

struct LockWait {
  std::string lock, owner;
  Time since, until;
  enum class End : uint8_t { kWaiting, kGranted, kGaveUp } end = End::kWaiting;

  Duration length() const { return until - since; }
};

// The longest waits that have ended in the last minute.
class LockWaits {
 public:
  static constexpr size_t kWaitsMax = 64;
  static constexpr Duration kWindow = Duration::seconds(60);

  // False: a wait of that length would not be kept.
  bool would_keep(Time now, Duration length);
  void add(LockWait wait);
  const std::deque<LockWait>& recent(Time now);

 private:
  std::deque<LockWait> waits_;  // the longest first
  Time next_expiry_ = Time::max();
};

// Totals since the start. Each event counts once in the cluster, at a leader.
struct Contention {
  uint64_t attempts = 0;   // at transactions: commits, and reads that have ended their attempt
  uint64_t conflicts = 0;  // a partition has refused an attempt because of another's write or lock
  uint64_t waits = 0, wait_nanos = 0;  // of requests, for a lock of a transaction
  uint64_t timeouts = 0;               // of these waits
  uint64_t shared = 0;                 // units that have shared a commit with others
};

// Totals of a loop's admission since the start.
struct AdmissionFigures {
  uint64_t queued = 0;                 // requests that wait now
  uint64_t waits = 0, wait_nanos = 0;  // of the requests that have left the queue
  uint64_t timeouts = 0;               // of these waits
};

struct Activity {
  Contention contention;
  Sampler contended;  // keys; `writes` marks a conflict, and the others are waits
  Sampler keys, users;
  LockWaits waits;
};

}  // namespace kahuna::node
