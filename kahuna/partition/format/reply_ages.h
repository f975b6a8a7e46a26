// The ages of a partition's exactly-once records, in a few steps. It is replicated state, so all
// replicas evict the same records. Stamps rise with log time, and a record needs no time of its own.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "runtime/ids.h"

namespace kahuna::partition {

struct ReplyAges {
  struct Step {
    Watermark first;   // the records from this stamp on, up to the next step
    LogTime deadline;  // they are recent until log time is greater
    friend bool operator==(const Step&, const Step&) = default;
  };
  std::vector<Step> steps;  // ascending

  // The record stays recent for `kept_ms`, and at most an eighth longer.
  void add(Watermark stamp, LogTime now, uint64_t kept_ms) {
    const uint64_t least = now.value() + kept_ms;
    if (steps.empty() || steps.back().deadline.value() < least)
      steps.push_back({stamp, LogTime(least + (kept_ms / 8))});
  }
  void advance(LogTime now) {
    while (!steps.empty() && steps.front().deadline < now) steps.erase(steps.begin());
  }
  bool is_recent(Watermark stamp) const { return !steps.empty() && stamp >= steps.front().first; }
  // The other partition has another log time, so the recent records of both count as new.
  void merge(const ReplyAges& other, LogTime now, uint64_t kept_ms) {
    steps.insert(steps.end(), other.steps.begin(), other.steps.end());
    if (steps.empty()) return;
    const Watermark first = std::ranges::min(steps, {}, &Step::first).first;
    steps.clear();
    add(first, now, kept_ms);
  }

  friend bool operator==(const ReplyAges&, const ReplyAges&) = default;
};

}  // namespace kahuna::partition
