// Chooses the key and the kind of each operation of 'kahuna bench'.
//
// The distributions and the mixes follow YCSB's core workloads. Keys are numbers here. This file
// sends no requests.
#pragma once

#include <cstdint>
#include <set>

#include "kahuna/cli/bench/options.h"
#include "runtime/random.h"

namespace kahuna::cli {

// Draws ranks in [0, count). The weight of rank r is 1 / (r + 1)^0.99. The method is that of Gray
// et al., "Quickly Generating Billion-Record Synthetic Databases", which YCSB uses too.
class Zipf {
 public:
  // `count` is 1 or more. The time to construct does not grow with it.
  explicit Zipf(uint64_t count);

  uint64_t draw(RandomStream& random) const;
  // The sum of all weights.
  double zeta() const { return zeta_; }

 private:
  uint64_t count_;
  double zeta_, eta_;
};

struct BenchStep {
  // kInsert writes a key beyond the filled ones.
  enum class Kind : uint8_t { kRead, kUpdate, kInsert, kList, kReadModifyWrite };
  Kind kind = Kind::kRead;
  uint64_t key = 0;
  uint32_t limit = 0;  // kList: names at most
};

class BenchMix {
 public:
  static constexpr uint32_t kListLimit = 100;

  // Keys [0, options.keys) exist at the start.
  BenchMix(const BenchOptions& options, RandomStream random);

  BenchStep next();
  // An existing key, by the distribution.
  uint64_t draw_key();
  // Reports that a kInsert has ended. Its key is drawn once all earlier inserts have ended too.
  void inserted(uint64_t key);

 private:
  BenchStep::Kind draw_kind();

  const Workload workload_;
  const Distribution distribution_;
  const uint64_t filled_;
  const Zipf zipf_;
  RandomStream random_;
  uint64_t existing_;               // all keys below it exist
  uint64_t next_insert_;            // existing_ or more
  std::set<uint64_t> ended_early_;  // inserts above existing_ that have ended
};

}  // namespace kahuna::cli
