// Counts a partition's requests on its leader and samples their keys, for decisions on splits and moves.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "runtime/ids.h"

namespace kahuna::node {

struct Load {
  // A prime, so that no short cycle of keys escapes the sample.
  static constexpr uint64_t kSampleEvery = 17;
  static constexpr size_t kSamplesMax = 128;

  uint64_t requests = 0;
  std::vector<std::string> sample;  // of the keys of recent requests
  // As of the last Shape.
  uint64_t reported_requests = 0, reported_bytes = 0, reported_ephemeral_bytes = 0;
  uint32_t reports = 0;  // while it was large
  Index reported_applied, reported_flushed;

  void note(std::string_view key) {
    if (++requests % kSampleEvery != 0 || key.empty()) return;
    if (sample.size() < kSamplesMax)
      sample.emplace_back(key);
    else
      sample[requests / kSampleEvery % kSamplesMax] = key;
  }
};

}  // namespace kahuna::node
