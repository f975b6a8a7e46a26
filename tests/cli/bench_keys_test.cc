#include "kahuna/cli/bench/bench_keys.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <vector>

namespace kahuna::cli {
namespace {

constexpr int kBenchDraws = 100'000;

BenchMix mix_of(Workload workload, Distribution distribution, uint64_t keys) {
  BenchOptions options;
  options.workload = workload;
  options.distribution = distribution;
  options.keys = keys;
  return {options, RandomStream(1, "mix")};
}

// The share of the draws that each key gets.
std::vector<double> key_shares(BenchMix& mix, uint64_t keys) {
  std::vector<double> shares(keys);
  for (int i = 0; i < kBenchDraws; ++i) shares.at(mix.draw_key()) += 1.0 / kBenchDraws;
  return shares;
}

TEST(Zipf, ApproximatesTheSumOfItsWeights) {
  double sum = 0;
  for (int i = 1; i <= 100'000; ++i) sum += std::pow(i, -0.99);
  EXPECT_NEAR(Zipf(100'000).zeta(), sum, 1e-6);
  EXPECT_NEAR(Zipf(10'000'000'000).zeta(), 26.469028, 1e-5);  // YCSB's constant
}

TEST(Zipf, DrawsRanksByTheirWeights) {
  RandomStream random(1, "zipf");
  for (const uint64_t count : {1, 2, 3, 1000, 100'000'000}) {
    const Zipf zipf(count);
    double first = 0, first_hundred = 0;
    for (int i = 0; i < kBenchDraws; ++i) {
      const uint64_t rank = zipf.draw(random);
      ASSERT_LT(rank, count);
      if (rank == 0) ++first;
      if (rank < 100) ++first_hundred;
    }
    EXPECT_NEAR(first / kBenchDraws, 1 / zipf.zeta(), 0.01) << count;
    EXPECT_NEAR(first_hundred / kBenchDraws,
                Zipf(std::min<uint64_t>(count, 100)).zeta() / zipf.zeta(), 0.03)
        << count;
  }
}

TEST(BenchMix, UniformKeysHaveEqualShares) {
  BenchMix mix = mix_of(Workload::kGet, Distribution::kUniform, 10);
  for (const double share : key_shares(mix, 10)) EXPECT_NEAR(share, 0.1, 0.01);
}

TEST(BenchMix, ZipfScattersThePopularKeysAndLeavesNoneOut) {
  BenchMix mix = mix_of(Workload::kGet, Distribution::kZipf, 1000);
  const std::vector<double> shares = key_shares(mix, 1000);
  EXPECT_NEAR(std::ranges::max(shares), 0.039, 0.005);
  EXPECT_LT(shares[0], 0.01);
  EXPECT_GT(std::ranges::min(shares), 0);
}

TEST(BenchMix, LatestPrefersTheNewestKeyWithoutAGapBelowIt) {
  BenchMix mix = mix_of(Workload::kYcsbD, Distribution::kLatest, 100);
  mix.inserted(101);
  std::vector<double> shares = key_shares(mix, 102);
  EXPECT_EQ(shares[100] + shares[101], 0);
  EXPECT_EQ(std::ranges::max(shares), shares[99]);
  mix.inserted(100);
  shares = key_shares(mix, 102);
  EXPECT_EQ(std::ranges::max(shares), shares[101]);
}

TEST(BenchMix, HasTheSharesOfYcsb) {
  using Kind = BenchStep::Kind;
  const std::map<Workload, std::map<Kind, double>> mixes = {
      {Workload::kYcsbA, {{Kind::kRead, 0.5}, {Kind::kUpdate, 0.5}}},
      {Workload::kYcsbB, {{Kind::kRead, 0.95}, {Kind::kUpdate, 0.05}}},
      {Workload::kYcsbC, {{Kind::kRead, 1}}},
      {Workload::kYcsbD, {{Kind::kRead, 0.95}, {Kind::kInsert, 0.05}}},
      {Workload::kYcsbE, {{Kind::kList, 0.95}, {Kind::kInsert, 0.05}}},
      {Workload::kYcsbF, {{Kind::kRead, 0.5}, {Kind::kReadModifyWrite, 0.5}}}};
  for (const auto& [workload, expected] : mixes) {
    BenchMix mix = mix_of(workload, Distribution::kUniform, 100);
    std::map<Kind, double> shares;
    for (int i = 0; i < kBenchDraws; ++i) shares[mix.next().kind] += 1.0 / kBenchDraws;
    EXPECT_EQ(shares.size(), expected.size());
    for (const auto& [kind, share] : expected) EXPECT_NEAR(shares[kind], share, 0.01);
  }
}

TEST(BenchMix, InsertsNewKeysInOrderAndListsUpToAHundred) {
  BenchMix mix = mix_of(Workload::kYcsbE, Distribution::kZipf, 100);
  uint64_t next_key = 100;
  std::set<uint32_t> limits;
  for (int i = 0; i < kBenchDraws; ++i) {
    const BenchStep step = mix.next();
    if (step.kind == BenchStep::Kind::kInsert) {
      ASSERT_EQ(step.key, next_key++);
    } else {
      limits.insert(step.limit);
    }
  }
  EXPECT_EQ(limits.size(), 100U);
  EXPECT_EQ(*limits.begin(), 1U);
  EXPECT_EQ(*limits.rbegin(), 100U);
}

}  // namespace
}  // namespace kahuna::cli
