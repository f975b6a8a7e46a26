// Answers kActivityRequest with the busiest keys, prefixes and users of this node, and its longest
// waits for locks. Each loop has one. The loop that gets the request collects those of the others.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kahuna/node/handlers/lock_queues.h"

namespace kahuna::node {

struct ActivityReport {
  // A report travels with so many rows of each kind.
  static constexpr size_t kRowsMax = 128;

  struct Rate {
    double reads = 0, writes = 0;  // a second
    double total() const { return reads + writes; }
  };
  using Rates = std::map<std::string, Rate>;

  Rate all;
  Rates keys, prefixes, users;
  Rates contended;              // keys; `writes` are conflicts, and `reads` are waits
  std::vector<LockWait> waits;  // each begins at the time 0

  // Adds an encoded report, or several with a line break after each.
  void add(std::string_view lines);
  std::string encode() const;
  // The busiest first.
  static std::vector<std::pair<std::string, Rate>> first(const Rates& rates, size_t count);
  std::vector<LockWait> longest_waits(size_t count) const;
};

// The body of the request is the prefix of the keys that count. The arguments outlive its handler.
void serve_activity(Host& host, Service& service, const LockQueues& locks);

}  // namespace kahuna::node
