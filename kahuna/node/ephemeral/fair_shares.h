// Divides memory among the event loops of a node, so that a busy loop can use what the others leave free.
//
//   FSH1 a loop's limit is never below its even share;
//   FSH2 loops that all need more get equal parts of the rest (max-min fairness).
//
// Any thread may call any function. A limit follows the uses that were last reported, so the sum can exceed the
// total until each loop has read its limit again.
#pragma once

#include <atomic>
#include <cstddef>
#include <vector>

namespace kahuna::node {

class FairShares {
 public:
  FairShares(size_t loops, size_t share_bytes) : share_bytes_(share_bytes), used_bytes_(loops) {}

  void report(size_t loop, size_t used_bytes) { used_bytes_[loop].store(used_bytes); }
  size_t limit(size_t loop) const;

 private:
  const size_t share_bytes_;
  std::vector<std::atomic<size_t>> used_bytes_;
};

}  // namespace kahuna::node
