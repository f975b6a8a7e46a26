#include "kahuna/cli/bench/bench_keys.h"

#include <algorithm>
#include <cmath>

namespace kahuna::cli {
namespace {

constexpr double kZipfExponent = 0.99;
constexpr uint64_t kZetaExactTerms = 1000;
// YCSB hashes this many ranks onto the keys, so that hash collisions leave no key out.
constexpr uint64_t kScrambledRanks = 10'000'000'000;

// Sums the first weights, and integrates the others by the midpoint rule.
double zeta_of(uint64_t count) {
  const uint64_t exact = std::min(count, kZetaExactTerms);
  double sum = 0;
  for (uint64_t i = 1; i <= exact; ++i) sum += std::pow(static_cast<double>(i), -kZipfExponent);
  const auto integral = [](uint64_t end) {
    return std::pow(static_cast<double>(end) + 0.5, 1 - kZipfExponent) / (1 - kZipfExponent);
  };
  return sum + (integral(count) - integral(exact));
}

// With one or two ranks the formula divides by zero, and draw() does not need it.
double eta_of(uint64_t count, double zeta) {
  if (count <= 2) return 0;
  return (1 - std::pow(2 / static_cast<double>(count), 1 - kZipfExponent)) /
         (1 - zeta_of(2) / zeta);
}

// FNV-1a of the rank's eight bytes.
uint64_t scramble_rank(uint64_t rank) {
  constexpr uint64_t kBasis = 0xcbf29ce484222325, kPrime = 0x100000001b3;
  uint64_t hash = kBasis;
  for (size_t i = 0; i < sizeof rank; ++i) hash = (hash ^ ((rank >> (8 * i)) & 0xff)) * kPrime;
  return hash;
}

}  // namespace

Zipf::Zipf(uint64_t count) : count_(count), zeta_(zeta_of(count)), eta_(eta_of(count, zeta_)) {}

uint64_t Zipf::draw(RandomStream& random) const {
  constexpr uint64_t kSteps = uint64_t{1} << 53;  // a double holds each of them exactly
  const double uniform = static_cast<double>(random.below(kSteps)) / static_cast<double>(kSteps);
  if (uniform * zeta_ < 1) return 0;
  if (uniform * zeta_ < 1 + std::pow(2, -kZipfExponent)) return std::min<uint64_t>(1, count_ - 1);
  const double share = std::pow(eta_ * uniform - eta_ + 1, 1 / (1 - kZipfExponent));
  return std::min(static_cast<uint64_t>(static_cast<double>(count_) * share), count_ - 1);
}

BenchMix::BenchMix(const BenchOptions& options, RandomStream random)
    : workload_(options.workload),
      distribution_(options.distribution),
      filled_(options.keys),
      zipf_(distribution_ == Distribution::kLatest ? filled_ : kScrambledRanks),
      random_(random),
      existing_(filled_),
      next_insert_(filled_) {}

BenchStep BenchMix::next() {
  const BenchStep::Kind kind = draw_kind();
  if (kind == BenchStep::Kind::kInsert) return {.kind = kind, .key = next_insert_++};
  BenchStep step{.kind = kind, .key = draw_key()};
  if (workload_ == Workload::kList) step.limit = kListLimit;
  if (workload_ == Workload::kYcsbE)
    step.limit = static_cast<uint32_t>(random_.between(1, kListLimit));
  return step;
}

uint64_t BenchMix::draw_key() {
  if (distribution_ == Distribution::kUniform) return random_.below(existing_);
  const uint64_t rank = zipf_.draw(random_);
  if (distribution_ == Distribution::kLatest) return existing_ - 1 - rank;
  // The modulus ignores inserts, so that the popular keys stay the same.
  return scramble_rank(rank) % filled_;
}

void BenchMix::inserted(uint64_t key) {
  ended_early_.insert(key);
  while (ended_early_.erase(existing_) > 0) ++existing_;
}

BenchStep::Kind BenchMix::draw_kind() {
  using Kind = BenchStep::Kind;
  const auto mix = [this](uint64_t percent, Kind first, Kind other) {
    return random_.chance(percent, 100) ? first : other;
  };
  switch (workload_) {
    case Workload::kGet:
    case Workload::kAsOf:
    case Workload::kYcsbC: return Kind::kRead;
    case Workload::kList: return Kind::kList;
    case Workload::kMixed:
    case Workload::kYcsbA: return mix(50, Kind::kRead, Kind::kUpdate);
    case Workload::kYcsbB: return mix(95, Kind::kRead, Kind::kUpdate);
    case Workload::kYcsbD: return mix(95, Kind::kRead, Kind::kInsert);
    case Workload::kYcsbE: return mix(95, Kind::kList, Kind::kInsert);
    case Workload::kYcsbF: return mix(50, Kind::kRead, Kind::kReadModifyWrite);
    default: return Kind::kUpdate;
  }
}

}  // namespace kahuna::cli
