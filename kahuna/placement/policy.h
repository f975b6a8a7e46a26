// The policy for automatic changes to partitions. The policy of meta's leader applies.
#pragma once

#include <cstdint>

#include "runtime/time.h"

namespace kahuna::placement {

// All is off by default. Replication factors, drains and admin commands work under every policy.
struct Policy {
  bool balances = false;      // replicas and leaders move for the sake of balance alone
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

}  // namespace kahuna::placement
