// The policy for automatic changes to partitions. The policy of meta's leader applies.
#pragma once

#include <cstdint>
#include <string>

#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::placement {

// All is off by default. Replication factors, drains and admin commands work under every policy.
struct Policy {
  bool balances = false;      // replicas and leaders move for the sake of balance alone
  bool gathers = false;       // a new cluster keeps its leaders together
  uint64_t little_bytes = 0;  // below this mean size, balance increasingly goes by replica count
  // Zero turns each of these off.
  uint64_t split_bytes = 0;                       // a larger partition is split
  uint64_t split_requests_per_second = 0;         // a busier partition is split
  uint64_t merge_bytes = 0;                       // a smaller partition joins its left neighbour
  Duration merge_after = Duration::seconds(600);  // ... when both were idle for so long
  Duration pace = Duration::seconds(1);  // of reports and plans; timeouts are multiples of it

  bool is_on() const {
    return balances || split_bytes > 0 || split_requests_per_second > 0 || merge_bytes > 0;
  }
};

// The cause for spreading leaders that would otherwise be together. Meta stores the numbers.
enum class Pressure : uint8_t { kNone = 0, kLoad = 1, kEphemeralKeys = 2 };

// The cluster's policy for leaders, and its present state (gathering.h). Meta stores it.
struct Leaders {
  bool together = false;  // false: leaders are always spread
  std::string zone = {};  // preferred for the gathering node; may be empty
  NodeId node = {};       // the gathering node; none while no leader is gathered
  Pressure pressure = Pressure::kNone;

  bool are_gathered() const { return together && pressure == Pressure::kNone; }
  friend bool operator==(const Leaders&, const Leaders&) = default;
};

}  // namespace kahuna::placement
