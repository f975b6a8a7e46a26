// A latency histogram in the form that Prometheus expects. It is cheap enough for every request.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "runtime/time.h"

namespace kahuna::node {

struct Latencies {
  // Each range ends at its bound, inclusive. The last one has none.
  static constexpr std::array<int64_t, 17> kBoundsMicros{
      50,     100,     200,     500,     1'000,     2'000,     5'000,     10'000,    20'000,
      50'000, 100'000, 200'000, 500'000, 1'000'000, 2'000'000, 5'000'000, 10'000'000};

  std::array<uint64_t, kBoundsMicros.size() + 1> counts{};
  uint64_t nanos = 0;  // of all together

  void note(Duration took) {
    const int64_t its = std::max<int64_t>(took.nanos(), 0);
    const auto bound =
        std::lower_bound(kBoundsMicros.begin(), kBoundsMicros.end(), (its + 999) / 1000);
    ++counts[static_cast<size_t>(bound - kBoundsMicros.begin())];
    nanos += static_cast<uint64_t>(its);
  }
  void add(const Latencies& other) {
    for (size_t i = 0; i < counts.size(); ++i) counts[i] += other.counts[i];
    nanos += other.nanos;
  }
  uint64_t count() const {
    uint64_t all = 0;
    for (const uint64_t each : counts) all += each;
    return all;
  }
};

}  // namespace kahuna::node
