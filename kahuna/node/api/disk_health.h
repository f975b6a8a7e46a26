// The condition of a node's disk. Each batch of Raft messages carries that of its sender.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kahuna::node {

// On the wire, the pressure of replica/memory_policy.h lies above a DiskHealth::rank().
inline constexpr unsigned kMemoryPressureShift = 4;

struct DiskHealth {
  bool is_full = false;     // the node lives on its reserve, or has used it up
  bool is_stalled = false;  // its replicas cannot log, apply or read

  // The form on the wire. A higher number is a worse leader, and 0 is a healthy disk.
  uint8_t rank() const { return (is_stalled ? 2 : 0) | (is_full ? 1 : 0); }
  static DiskHealth of_rank(uint8_t rank) { return {(rank & 1) != 0, (rank & 2) != 0}; }
  friend bool operator==(const DiskHealth&, const DiskHealth&) = default;
};

// The disk operation of one event loop that has waited longest, if it is overdue.
struct DiskStall {
  enum class Level : uint8_t { kNone, kStalled, kHung };
  Level level = Level::kNone;
  std::string_view operation;  // a constant, such as "store-flush"
  std::string last_error;      // empty: no attempt has failed
};

}  // namespace kahuna::node
