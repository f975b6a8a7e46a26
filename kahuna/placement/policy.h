// The changes that a cluster makes to its partitions unasked. The policy of the node that leads meta counts.
#pragma once

#include <cstdint>

#include "runtime/time.h"

namespace kahuna::placement {

// All is off by default. Replication factors, drains and wishes work under every policy.
struct Policy {
  bool balances = false;  // replicas and leaders move for the sake of balance alone
  uint64_t little_bytes =
      0;  // while members hold less on average, balance goes more and more by the number of replicas
  // Zero turns each of these off.
  uint64_t split_bytes = 0;                       // a larger partition is split
  uint64_t split_requests_per_second = 0;         // a busier partition is split
  uint64_t merge_bytes = 0;                       // a smaller partition joins its left neighbour
  Duration merge_after = Duration::seconds(600);  // ... when both were idle for so long
  Duration pace = Duration::seconds(1);  // of reports and looks; all patience is a multiple of it

  bool is_on() const {
    return balances || split_bytes > 0 || split_requests_per_second > 0 || merge_bytes > 0;
  }
};

}  // namespace kahuna::placement
