// Records when a loop has learned of which timestamps. So a leader can tell that a key fell due
// after a reader had begun, although deadlines and timestamps count by different clocks.
//
//   TH1 a sample (t, T) says that T was issued by the time t. So a missing sample only makes a
//       reader treat a key as due before it began;
//   TH2 old samples are thinned out, and there are kSamplesMax at most.
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::node {

class TimestampHistory {
 public:
  static constexpr size_t kSamplesMax = 1024;

  bool knows(Timestamp timestamp) const {
    return !samples_.empty() && timestamp <= samples_.back().timestamp;
  }
  // `timestamp` was issued, or is a version. `now` never falls.
  void add(Timestamp timestamp, Time now) {
    if (knows(timestamp)) return;
    if (samples_.size() == kSamplesMax) {
      size_t place = 0;
      std::erase_if(samples_, [&place](const Sample&) {
        ++place;
        return place <= kSamplesMax / 2 && place % 2 == 0;
      });
    }
    samples_.push_back({now, timestamp});
  }
  // The highest timestamp that is known to be issued by then; 0: none.
  Timestamp known_at(Time time) const {
    const auto later = std::ranges::upper_bound(samples_, time, {}, &Sample::time);
    return later == samples_.begin() ? Timestamp() : std::prev(later)->timestamp;
  }
  size_t size() const { return samples_.size(); }

 private:
  struct Sample {
    Time time;
    Timestamp timestamp;
  };
  std::vector<Sample> samples_;  // both fields ascend
};

}  // namespace kahuna::node
