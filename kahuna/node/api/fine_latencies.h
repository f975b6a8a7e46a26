// A latency histogram like Latencies, with each range cut in five. The stages of a write need that resolution.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <vector>

#include "kahuna/node/api/latencies.h"

namespace kahuna::node {

struct FineLatencies {
  static constexpr size_t kCuts = 5;
  // Each range ends at its bound, inclusive. The first bound is 0, and the last range has none.
  static constexpr auto kBoundsMicros = [] {
    std::array<int64_t, Latencies::kBoundsMicros.size() * kCuts + 1> bounds{};
    size_t at = 0;
    for (const int64_t end : Latencies::kBoundsMicros) {
      const int64_t step = (end - bounds[at]) / static_cast<int64_t>(kCuts);
      for (size_t i = 0; i < kCuts; ++i, ++at) bounds[at + 1] = bounds[at] + step;
    }
    return bounds;
  }();

  std::vector<uint64_t> counts;  // up to the last range that is not empty
  uint64_t nanos = 0;            // of all together

  void note(Duration took, uint64_t count = 1) {
    const int64_t its = std::max<int64_t>(took.nanos(), 0);
    const auto range = static_cast<size_t>(
        std::ranges::lower_bound(kBoundsMicros, (its + 999) / 1000) - kBoundsMicros.begin());
    if (range >= counts.size()) counts.resize(range + 1);
    counts[range] += count;
    nanos += count * static_cast<uint64_t>(its);
  }
  void add(const FineLatencies& other) {
    counts.resize(std::max(counts.size(), other.counts.size()));
    for (size_t i = 0; i < other.counts.size(); ++i) counts[i] += other.counts[i];
    nanos += other.nanos;
  }
  Latencies coarse() const {
    Latencies all{.nanos = nanos};
    for (size_t i = 0; i < counts.size(); ++i)
      all.counts[i == 0 ? 0 : (i - 1) / kCuts] += counts[i];
    return all;
  }
};

}  // namespace kahuna::node
