// The node's latency histogram, in two resolutions. It is cheap enough for every request.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "runtime/time.h"

namespace kahuna::node {

// Each bucket ends at its bound, inclusive. The last one has none.
template <const auto& kBounds>
struct Histogram {
  static constexpr const auto& kBoundsMicros = kBounds;

  std::array<uint64_t, kBounds.size() + 1> counts{};
  uint64_t nanos = 0;  // of all together

  void note(Duration took, uint64_t times = 1) {
    const int64_t its = std::max<int64_t>(took.nanos(), 0);
    const auto bound = std::ranges::lower_bound(kBounds, (its + 999) / 1000);
    counts[static_cast<size_t>(bound - kBounds.begin())] += times;
    nanos += times * static_cast<uint64_t>(its);
  }
  void add(const Histogram& other) {
    for (size_t i = 0; i < counts.size(); ++i) counts[i] += other.counts[i];
    nanos += other.nanos;
  }
  uint64_t count() const {
    uint64_t all = 0;
    for (const uint64_t each : counts) all += each;
    return all;
  }
};

// The buckets of the metrics. Dashboards depend on them.
inline constexpr std::array<int64_t, 17> kMetricBoundsMicros{
    50,     100,     200,     500,     1'000,     2'000,     5'000,     10'000,    20'000,
    50'000, 100'000, 200'000, 500'000, 1'000'000, 2'000'000, 5'000'000, 10'000'000};
using Latencies = Histogram<kMetricBoundsMicros>;

// The stages of a write need each of those buckets cut in five. The first bound is 0.
inline constexpr size_t kFineCuts = 5;
inline constexpr auto kFineBoundsMicros = [] {
  std::array<int64_t, (kMetricBoundsMicros.size() * kFineCuts) + 1> bounds{};
  size_t at = 0;
  for (const int64_t end : kMetricBoundsMicros) {
    const int64_t step = (end - bounds[at]) / static_cast<int64_t>(kFineCuts);
    for (size_t i = 0; i < kFineCuts; ++i, ++at) bounds[at + 1] = bounds[at] + step;
  }
  return bounds;
}();
using FineLatencies = Histogram<kFineBoundsMicros>;

inline Latencies coarse(const FineLatencies& fine) {
  Latencies all{.nanos = fine.nanos};
  for (size_t i = 0; i < fine.counts.size(); ++i)
    all.counts[i == 0 ? 0 : (i - 1) / kFineCuts] += fine.counts[i];
  return all;
}

}  // namespace kahuna::node
