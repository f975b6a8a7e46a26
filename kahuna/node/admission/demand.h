// Classifies a request for admission, and estimates its work. The estimates are microseconds of a
// leader's processor time. No clock measures them, so simulated runs repeat.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "kahuna/node/api/request.h"

namespace kahuna::node {

struct Demand {
  enum class Type : uint8_t {
    kWrite,
    kPointRead,  // the size of its response adds to its work
    kRangeRead,  // likewise, and that size varies much
    kCompound,   // a commit, a script or a batch
    kAcquire,    // it may wait for a lock of another client
    kRenewal,
    kRelease,
  };
  Type type = Type::kCompound;
  bool is_step = false;       // of a transaction that has begun, and may hold locks
  bool is_one_entry = false;  // its latency is that of one replicated write
  uint32_t work_us = 0;
  uint32_t requests = 1;  // for the limit of its user
  size_t bytes = 0;
  std::string_view key = {};

  bool is_urgent() const { return type == Type::kRenewal || type == Type::kRelease; }
};

// The work of a response's bytes.
inline uint32_t work_of_response(Demand::Type type, size_t bytes) {
  constexpr size_t kPointBytesPerMicro = 1'000, kRangeBytesPerMicro = 100;
  return static_cast<uint32_t>(
      bytes / (type == Demand::Type::kRangeRead ? kRangeBytesPerMicro : kPointBytesPerMicro));
}

// None: the request needs no admission, as probes, watches and the requests of operators.
// `partitions` is the number of the cluster's partitions, which a listing reads.
std::optional<Demand> demand_of(const Request& request, size_t partitions);
// Of commands that a frontend runs as one transaction.
Demand demand_of_batch(size_t commands, size_t arguments, size_t bytes);
// True for a small renewal or release.
bool is_urgent(const Request& request);

}  // namespace kahuna::node
