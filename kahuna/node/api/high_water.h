// High-water marks: the highest watermark and version that a node has observed. Every message carries them.
#pragma once

#include <algorithm>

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

// The marks of one event loop. Its parts share the object by reference.
class HighWater {
 public:
  // No correct node comes near this bound. A value beyond it is damage, and would stop all writes.
  static constexpr Watermark kWatermarkMax{uint64_t{1} << 61};

  // Never pass a client's version: one above all issued timestamps would hide the next writes.
  void observe(HighWaterMarks marks) {
    if (marks.stamp >= kWatermarkMax) marks.stamp = {};
    marks_.add(marks);
  }
  HighWaterMarks marks() const { return marks_; }
  Watermark watermark() const { return marks_.stamp; }
  Timestamp version() const { return marks_.version; }

 private:
  HighWaterMarks marks_;
};

}  // namespace kahuna::node
