// The highest numbers that somebody has heard of, which travel with every message.
#pragma once

#include <algorithm>

#include "runtime/ids.h"

namespace kahuna::node {

struct Heard {
  Watermark stamp;    // for exactly-once records
  Timestamp version;  // of the timeline, or of a partition

  void add(Heard other) {
    stamp = std::max(stamp, other.stamp);
    version = std::max(version, other.version);
  }
};

}  // namespace kahuna::node
