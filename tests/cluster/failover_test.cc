// Real processes die, freeze and come back under recorded load; the simulator's judges decide.
// The times are only printed. Scenario failover-many-groups bounds a failover in simulated time.
#include <gtest/gtest.h>

#include <csignal>
#include <cstdio>

#include "tests/cluster/cluster.h"
#include "tests/cluster/judge.h"
#include "tests/cluster/recorded_load.h"

namespace kahuna::testing {
namespace {

using namespace literals;

class Failover : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.start_all();
    ASSERT_TRUE(cluster_.await_ready()) << cluster_.log(0);
    load_ =
        std::make_unique<RecordedLoad>(RecordedLoad::Options{.endpoints = cluster_.addresses()});
  }
  void judge() { expect_right(cluster_, *load_); }

  Cluster cluster_{3};
  std::unique_ptr<RecordedLoad> load_;
};

TEST_F(Failover, KillingTheLeaderLosesNothing) {
  load_->run_for(1_s);
  const size_t leader = cluster_.busiest();
  load_->run_for(200_ms);
  const Time killed = load_->now();
  cluster_.kill(leader);
  const std::optional<Duration> recovery = load_->await_recovery(killed);
  ASSERT_TRUE(recovery) << "some key was never written again";
  std::printf("  every key was writable again %ld ms after the kill\n", recovery->millis());
  cluster_.start(leader);
  load_->run_for(1_s);
  judge();
}

TEST_F(Failover, KillingEveryNodeLosesNothing) {
  load_->run_for(1_s);
  for (size_t i = 0; i < cluster_.size(); ++i) cluster_.kill(i);
  load_->run_for(200_ms);
  cluster_.start_all();
  const Time started = load_->now();
  const std::optional<Duration> recovery = load_->await_recovery(started);
  ASSERT_TRUE(recovery) << cluster_.log(0);
  std::printf("  every key was writable %ld ms after the restart\n", recovery->millis());
  judge();
}

TEST_F(Failover, KillingNodesOneAfterAnotherLosesNothing) {
  for (size_t i = 0; i < cluster_.size(); ++i) {
    load_->run_for(700_ms);
    cluster_.kill(i);
    load_->run_for(700_ms);
    cluster_.start(i);
    EXPECT_TRUE(load_->await([&] { return cluster_.status(i)["serving"].is_true(); }));
  }
  judge();
}

TEST_F(Failover, AFrozenLeaderIsReplacedAndDoesNoHarmWhenItThaws) {
  load_->run_for(1_s);
  const size_t leader = cluster_.busiest();
  const Time frozen = load_->now();
  cluster_.signal(leader, SIGSTOP);
  EXPECT_TRUE(load_->await_recovery(frozen)) << "nobody took over";
  load_->run_for(500_ms);
  cluster_.signal(leader, SIGCONT);
  load_->run_for(1_s);
  judge();
}

TEST_F(Failover, ShortFreezesEverywhereLoseNothing) {
  for (int round = 0; round < 6; ++round) {
    load_->run_for(300_ms);
    const size_t node = static_cast<size_t>(round) % cluster_.size();
    cluster_.signal(node, SIGSTOP);
    load_->run_for(400_ms);
    cluster_.signal(node, SIGCONT);
  }
  EXPECT_TRUE(load_->await_recovery(load_->now()));
  judge();
}

// The load's own loop runs while the node stops: it must not notice more than a pause.
TEST_F(Failover, AGracefulStopLosesNothingAndFailsNothing) {
  load_->run_for(500_ms);
  const size_t leader = cluster_.busiest();
  load_->run_for(500_ms);
  const Time stopped = load_->now();
  cluster_.signal(leader, SIGTERM);
  load_->await([&] { return !cluster_.process(leader).running(); });
  EXPECT_EQ(cluster_.process(leader).wait(20_s), 0) << cluster_.log(leader);
  const std::optional<Duration> recovery = load_->await_recovery(stopped);
  ASSERT_TRUE(recovery) << "some key was never written again";
  std::printf("  every key was writable again %ld ms after the signal\n", recovery->millis());
  cluster_.start(leader);
  load_->run_for(1_s);
  judge();
  EXPECT_EQ(load_->failures() + load_->unknown(), 0u);
}

TEST_F(Failover, MovingLeadersUnderLoadFailsNothing) {
  load_->run_for(500_ms);
  Duration longest;
  for (size_t round = 0; round < 6; ++round) {
    const Time asked = load_->now();
    for (size_t partition = 0; partition <= 4; ++partition) {
      const std::string to = "n" + std::to_string((partition + round) % 3 + 1);
      EXPECT_EQ(cluster_.run({"move-leader", std::to_string(partition), to}).status, 0);
    }
    load_->run_for(200_ms);
    const std::optional<Duration> recovery = load_->await_recovery(asked);
    ASSERT_TRUE(recovery);
    longest = std::max(longest, *recovery);
  }
  std::printf("  no key waited longer than %ld ms\n", longest.millis());
  judge();
  EXPECT_EQ(load_->failures() + load_->unknown(), 0u);
}

TEST_F(Failover, WithoutAMajorityNothingIsAcknowledgedWrongly) {
  load_->run_for(500_ms);
  cluster_.kill(1);
  cluster_.kill(2);
  load_->run_for(3_s);
  cluster_.start(1);
  cluster_.start(2);
  EXPECT_TRUE(load_->await_recovery(load_->now()));
  judge();
}

}  // namespace
}  // namespace kahuna::testing
