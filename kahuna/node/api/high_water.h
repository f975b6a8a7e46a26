// High-water marks: the highest watermark and version that a node has observed. Every message carries them.
#pragma once

#include <algorithm>
#include <atomic>

#include "runtime/ids.h"

namespace kahuna::node {

struct HighWaterMarks {
  Watermark stamp;    // for exactly-once records
  Timestamp version;  // of the timeline, or of a partition

  void add(HighWaterMarks other) {
    stamp = std::max(stamp, other.stamp);
    version = std::max(version, other.version);
  }
};

// No new leader of any partition has received its first timestamp in (after, until] (ORC4 of clock/oracle.h).
struct ElectionFreeSpan {
  Timestamp after, until;
};

// The marks of a node. All its loops share the object, so a response of one loop orders the later writes of all.
// Another loop may raise a mark between two calls, so a decision reads each mark once.
class HighWater {
 public:
  // No correct node comes near this bound. A value beyond it is damage, and would stop all writes.
  static constexpr Watermark kWatermarkMax{uint64_t{1} << 61};

  // Never pass a client's version: one above all issued timestamps would hide the next writes.
  void observe(HighWaterMarks marks) {
    if (marks.stamp < kWatermarkMax) raise(stamp_, marks.stamp.value());
    raise(version_, marks.version.value());
  }
  HighWaterMarks marks() const { return {watermark(), version()}; }
  Watermark watermark() const { return Watermark(stamp_); }
  Timestamp version() const { return Timestamp(version_); }

  // The order of the accesses makes a concurrent reader's span shorter, never longer.
  void observe_span(ElectionFreeSpan span) {
    raise(span_after_, span.after.value());
    raise(span_until_, span.until.value());
  }
  ElectionFreeSpan span() const {
    const Timestamp until(span_until_);
    return {Timestamp(span_after_), until};
  }

 private:
  static void raise(std::atomic<uint64_t>& mark, uint64_t value) {
    for (uint64_t seen = mark; seen < value && !mark.compare_exchange_weak(seen, value);) {
    }
  }

  std::atomic<uint64_t> stamp_ = 0, version_ = 0, span_after_ = 0, span_until_ = 0;
};

}  // namespace kahuna::node
