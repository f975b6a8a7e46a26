// The checker of deadlines, with leaders that it must reject.
#include <gtest/gtest.h>

#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "sim/cluster/observers/cluster_deadlines.h"
#include "tests/partition/replica.h"

namespace kahuna::sim {
namespace {

class DeadlinesTest : public testing::Test {
 protected:
  // At log time 1000.
  void put(uint64_t ttl_ms) {
    partition::Command command = partition::set_command("k", "v", 1);
    command.kind = partition::kPut;
    command.body = make_body([&](auto& builder) { return keys::CreatePut(builder, ttl_ms); });
    replica_.stage(command, LogTime(1000), kCurrentSemanticLevel);
    leader_ = {.term = Term(2), .applied = replica_.machine().applied().index, .can_expire = true};
    checker_.applied(kGroup, leader_.applied, replica_.machine());
  }
  // Whether the checker accepts a step every 100 ms.
  bool accepts(uint64_t from, uint64_t to, uint64_t last_stamp) {
    for (uint64_t now = from; now <= to; now += 100) {
      leader_.time = {LogTime(now), LogTime(last_stamp)};
      if (checker_.on_step(0, kGroup, leader_)) return false;
    }
    return true;
  }

  static constexpr PartitionId kGroup{1};
  partition::TestReplica replica_;
  uint64_t excuses_ = 0;
  Deadlines checker_{[this] { return excuses_; }};
  Deadlines::Leader leader_;
};

TEST_F(DeadlinesTest, RejectsMoreThanASecondWithoutAStamp) {
  put(60'000);
  EXPECT_TRUE(accepts(1000, 2000, 1000));
  EXPECT_TRUE(accepts(2100, 3000, 2000));
  EXPECT_FALSE(accepts(3100, 3500, 2000));
}

TEST_F(DeadlinesTest, AllowsOnePercentOfALongTime) {
  put(1'000'000);
  EXPECT_TRUE(accepts(1000, 11'000, 1000));
  EXPECT_FALSE(accepts(11'100, 11'500, 1000));
}

TEST_F(DeadlinesTest, ExcusesAPauseAndRefusals) {
  put(60'000);
  EXPECT_TRUE(accepts(30'000, 30'000, 1000));
  for (uint64_t now = 30'100; now < 32'000; now += 100, ++excuses_)
    EXPECT_TRUE(accepts(now, now, 1000));
}

TEST_F(DeadlinesTest, RejectsAHandOverWithoutAStamp) {
  put(60'000);
  EXPECT_TRUE(accepts(1000, 1400, 1000));
  leader_.is_handing_over = true;
  EXPECT_FALSE(accepts(1500, 1500, 1000));
}

TEST_F(DeadlinesTest, RejectsARecordThatOutlivesItsDeadline) {
  put(500);
  leader_.can_expire = false;
  EXPECT_TRUE(accepts(1600, 2500, 1600));
  leader_.can_expire = true;
  EXPECT_FALSE(accepts(2600, 3000, 2600));
}

}  // namespace
}  // namespace kahuna::sim
