// Draws random etcd requests over a few keys.
#pragma once

#include "runtime/random.h"
#include "sim/etcd/transcript.h"

namespace kahuna::sim::etcd {

class Draws {
 public:
  // Puts write `value`, some of them with one of `leases`. Revisions lie around `revision`.
  Draws(RandomStream& random, std::string value, int64_t revision,
        const std::vector<int64_t>& leases)
      : random_(random), value_(std::move(value)), revision_(revision), leases_(leases) {}

  // It changes no key twice, and no key of a lock.
  Step step();
  Watch watch();
  int64_t revision();
  int64_t lease();  // 0 if there is none

 private:
  // These change only the keys with the numbers [from, to).
  Step step(size_t from, size_t to, size_t depth);
  std::vector<Step> branch(size_t from, size_t to, size_t depth);
  Keys keys(size_t from, size_t to);
  Step put(size_t key);
  Step range();
  Compare compare();

  RandomStream& random_;
  const std::string value_;
  const int64_t revision_;
  const std::vector<int64_t>& leases_;
};

}  // namespace kahuna::sim::etcd
