// Three real servers are killed, frozen and cut off from each other under load, as drawn from a
// seed; the simulator's judges decide over the history.
//
// KAHUNA_CHAOS_SEED=N repeats what was drawn (not the timing), KAHUNA_CHAOS_SECONDS=S goes on for
// longer.
#include "tests/cluster/chaos.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <random>
#include <sstream>

#include "tests/cluster/chaos_load.h"
#include "tests/cluster/cluster.h"
#include "tests/cluster/judge.h"

namespace kahuna::testing {
namespace {

using namespace literals;

// Senders that were cut off retry at doubling intervals, and a freeze may hide the moment.
constexpr Duration kRecoveryMax = 20_s;
constexpr int kLengthsMax = 6;

uint64_t number_from(const char* variable, uint64_t otherwise) {
  const char* given = std::getenv(variable);
  return given ? std::strtoull(given, nullptr, 10) : otherwise;
}

Duration length() {
  return Duration::seconds(static_cast<int64_t>(number_from("KAHUNA_CHAOS_SECONDS", 10)));
}

class ChaosRun {
 public:
  ChaosRun(TestNetwork& network, uint64_t seed)
      : network_(network),
        seed_(seed),
        cluster_(3, network,
                 {"--partitions", "4", "--election-timeout-ms-min", "250",
                  "--election-timeout-ms-max", "500", "--heartbeat-ms", "50"},
                 Storage::kDisk) {}

  // False: the cluster did not come up, or not again when all was over.
  bool run(Duration length) {
    cluster_.start_all();
    const bool up = cluster_.await_ready();
    load_ = std::make_unique<ChaosLoad>(cluster_.addresses(), seed_);
    load_->run_for(500_ms);
    chaos_ = std::make_unique<Chaos>(cluster_, network_, *load_, seed_);
    // A slow machine needs longer for the same number of operations.
    for (int i = 0; i < kLengthsMax && (i == 0 || !has_enough_successes()); ++i)
      chaos_->run(length);
    load_->run_for(500_ms);
    load_->drain();
    chaos_->count_dead();
    return load_->read_all(kRecoveryMax) && up;
  }
  bool has_enough_successes() const {
    using enum sim::Function;
    return std::min(load_->succeeded(kWrite), load_->succeeded(kRead)) >= 500 &&
           std::min({load_->succeeded(kDelete), load_->succeeded(kExists),
                     load_->succeeded(kScan)}) >= 50;
  }
  Verdict judge() { return judge_history(load_->history(), history_path()); }

  std::string history_path() const {
    return ::testing::TempDir() + "kahuna-chaos-" + std::string(network_.name()) + "-" +
           std::to_string(::getpid()) + ".jsonl";
  }
  std::string logs() const {
    std::string all;
    for (size_t i = 0; i < cluster_.size(); ++i) all += cluster_.log(i);
    return all;
  }
  const Chaos& chaos() const { return *chaos_; }
  const ChaosLoad& load() const { return *load_; }

 private:
  TestNetwork& network_;
  const uint64_t seed_;
  Cluster cluster_;
  std::unique_ptr<ChaosLoad> load_;
  std::unique_ptr<Chaos> chaos_;
};

class ChaosTest : public ::testing::TestWithParam<const char*> {
 protected:
  void SetUp() override {
    if (GetParam() == std::string("proxies")) {
      network_ = TestNetwork::proxies(3);
      return;
    }
    auto made = TestNetwork::namespaces(3);
    if (!made) GTEST_SKIP() << made.error().text;
    network_ = std::move(*made);
  }
  // Something was shown: everything was done to the cluster, had effect, and did not stop it.
  static void expect_substance(const ChaosRun& run) {
    for (size_t i = 0; i < Chaos::kKinds; ++i) {
      const auto kind = static_cast<Chaos::Kind>(i);
      EXPECT_GE(run.chaos().happened(kind), 1u) << Chaos::name(kind);
    }
    EXPECT_TRUE(run.has_enough_successes());
    EXPECT_GE(run.chaos().led_on_by_cuts(), 1u) << "did the cuts cut?";
  }

  std::unique_ptr<TestNetwork> network_;
};

TEST_P(ChaosTest, WhatClientsSawIsLinearizable) {
  const uint64_t seed = number_from("KAHUNA_CHAOS_SEED", std::random_device{}() % 1'000'000);
  std::printf("  KAHUNA_CHAOS_SEED=%lu, over %s\n", seed, network_->name().data());
  std::fflush(stdout);
  ChaosRun run(*network_, seed);
  EXPECT_TRUE(run.run(length())) << "it did not come up, or did not recover";
  EXPECT_EQ(run.chaos().gave_up(), 0u);
  const Verdict verdict = run.judge();
  EXPECT_EQ(verdict.wrong, "") << "the history is in " << run.history_path() << "\n"
                               << run.chaos().diary();
  expect_substance(run);
  const auto& counts = run.load().history().counts();
  std::printf("  %lu asked, %lu ok, %lu failed, %lu unknown; %lu undecided\n", counts.invoked,
              counts.ok, counts.fail, counts.info, verdict.undecided);
  for (size_t i = 0; i < Chaos::kKinds; ++i) {
    const auto kind = static_cast<Chaos::Kind>(i);
    std::printf("  %-9s %lu times, %lu leaderships moved\n", Chaos::name(kind).data(),
                run.chaos().happened(kind), run.chaos().led_on(kind));
  }
  // Would they have noticed? And the verb says the same of the file.
  const std::string path = run.history_path(), lie = path + ".lie";
  if (verdict.wrong.empty()) {
    const std::string spoilt = with_a_stale_read(read_file(path));
    std::ofstream(lie) << spoilt;
    const auto parsed = sim::History::from_json_lines(spoilt);
    ASSERT_TRUE(parsed.has_value()) << parsed.error().text;
    EXPECT_NE(judge_history(*parsed, "").wrong, "") << lie;
    const Ran checked = run_kahuna({"sim", "--check", path});
    EXPECT_NE(checked.status, 1) << checked.out;
    EXPECT_EQ(run_kahuna({"sim", "--check", lie}).status, 1) << lie;
  }
  if (!HasFailure()) {
    std::filesystem::remove(path);
    std::filesystem::remove(lie);
  }
  if (HasFailure()) std::printf("%s%s", run.chaos().diary().c_str(), run.logs().c_str());
}

INSTANTIATE_TEST_SUITE_P(, ChaosTest, ::testing::Values("namespaces", "proxies"),
                         [](const auto& test) { return std::string(test.param); });

}  // namespace
}  // namespace kahuna::testing
