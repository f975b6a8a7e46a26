// Keys whose time is over go, however many there are and whatever lies among them, and before the engine
// has taken anything.
#include "kahuna/node/expiry/expiry.h"

#include <gtest/gtest.h>

#include "kahuna/node/expiry/expiry_pace.h"
#include "kahuna/node/expiry/timestamp_history.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/old_levels.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/leases_generated.h"
#include "tests/partition/replica.h"

namespace kahuna::node {
namespace {

constexpr uint64_t kDay = uint64_t{24} * 60 * 60 * 1000;

class ExpiryTest : public testing::Test {
 protected:
  void apply(const partition::Command& command, uint64_t now) {
    replica_.stage(command, LogTime(now), kBodiesLevel);
    for (const auto& change : replica_.machine().changed()) expiry_.changed(Index(), change);
  }
  void put(const std::string& key, uint64_t ttl_ms, uint64_t now) {
    partition::Command command = partition::set_command(key, "v", ++sequence_);
    command.kind = partition::kPut;
    command.body = make_body([&](auto& builder) { return keys::CreatePut(builder, ttl_ms); });
    apply(command, now);
  }
  void load() {
    for (int i = 0; expiry_.loads(); ++i) {
      ASSERT_LT(i, 100) << "it reads the same again and again";
      ASSERT_TRUE(expiry_.load(replica_.machine()).has_value());
    }
  }
  // As the leader does. How many commands that took.
  size_t expire(uint64_t now) {
    for (size_t commands = 0; commands < 100; ++commands) {
      load();
      if (const LogTime next = expiry_.next(); !next || next.value() >= now) return commands;
      apply(expiry_.name(LogTime(now), {}), now);
    }
    ADD_FAILURE() << "it names the same again and again";
    return 0;
  }

  partition::TestReplica replica_;
  Expiry expiry_;
  uint64_t sequence_ = 0;
};

TEST_F(ExpiryTest, GetsThroughManyAtOnceBeforeTheyAreSaved) {
  for (int i = 0; i < 2000; ++i) put("k" + std::to_string(i), 100, 1000);
  put("later", 500, 1000);
  replica_.write();
  expiry_.begin();
  EXPECT_LE(expire(1200), 10u);
  for (int i = 0; i < 2000; ++i) ASSERT_FALSE(replica_.get("k" + std::to_string(i))) << i;
  EXPECT_TRUE(replica_.get("later").has_value());
  expire(1501);
  EXPECT_FALSE(replica_.get("later").has_value());
}

TEST_F(ExpiryTest, SetsAHeldKeyAsideUntilItsHoldEnds) {
  put("held", 100, 1000);
  put("free", 100, 1000);
  expiry_.begin();
  load();
  const Expiry::IsHeld is_held = [](const std::string& position) {
    return position == partition::position_of("held");
  };
  apply(expiry_.name(LogTime(1200), {}, Expiry::kNamedMax, is_held), 1200);
  expiry_.review_held(is_held);
  EXPECT_EQ(expire(1300), 0u);
  EXPECT_FALSE(replica_.get("free").has_value());
  EXPECT_TRUE(replica_.get("held").has_value());
  EXPECT_TRUE(expiry_.may_have_due(LogTime(1300)));
  expiry_.review_held([](const std::string&) { return false; });
  EXPECT_EQ(expire(1300), 1u);
  EXPECT_FALSE(replica_.get("held").has_value());
}

TEST(TimestampHistory, StaysSmallAndNeverKnowsATimestampTooEarly) {
  TimestampHistory history;
  constexpr int64_t kSamples = 10'000;
  for (int64_t i = 1; i <= kSamples; ++i) history.add(Timestamp(i), Time::from_nanos(i));
  EXPECT_LE(history.size(), TimestampHistory::kSamplesMax);
  for (int64_t i = 0; i <= kSamples; ++i)
    ASSERT_LE(history.known_at(Time::from_nanos(i)), Timestamp(i));
  EXPECT_EQ(history.known_at(Time::from_nanos(kSamples - 100)), Timestamp(kSamples - 100));
}

TEST_F(ExpiryTest, NamesFewDroppedTreesBeyondThoseThatACommandRemoves) {
  constexpr size_t kTrees = 250;  // a command removes 16
  const auto run = [&](const partition::Command& command, uint64_t now) {
    replica_.stage(command, LogTime(now), kDatabasesLevel);
    for (const auto& change : replica_.machine().changed()) expiry_.changed(Index(), change);
  };
  const auto set = [&](const std::string& key, const std::string& value) {
    run(partition::set_command(key, value, ++sequence_), 1000);
  };
  const auto page = [](size_t i) {
    return partition::page_key(std::to_string(i), 0x3131313131313131, 1);
  };
  expiry_.begin();
  load();
  for (size_t i = 0; i < kTrees; ++i) {
    set(std::to_string(i), std::string(partition::kTreeBegin) + "11111111");
    set(page(i), std::string(16 << 10, 'p'));
    set(std::to_string(i), "text");
  }
  size_t named = 0;
  for (uint64_t now = 2000; now < 2020; ++now) {
    run(expiry_.name(LogTime(now), {}), now);
    named += expiry_.named_keys();
  }
  for (size_t i = 0; i < kTrees; ++i) ASSERT_FALSE(replica_.get(page(i))) << i;
  EXPECT_LE(named, 4 * kTrees);
}

// A snapshot is held, so they cannot be forgotten yet.
TEST_F(ExpiryTest, GetsPastDeletedKeysThatStay) {
  for (int i = 0; i < 1000; ++i) {
    put("k" + std::to_string(i), 0, 1000);
    apply(partition::delete_command("k" + std::to_string(i), ++sequence_), 1000);
  }
  replica_.write();
  expiry_.begin();
  put("due", 2 * kDay, 1000);
  EXPECT_LE(expire(1000 + 3 * kDay), 10u);
  EXPECT_FALSE(replica_.get("due").has_value());
}

TEST_F(ExpiryTest, GetsPastLeasesThatHaveEnded) {
  for (int i = 0; i < 600; ++i) {
    partition::Command grant{.kind = partition::CommandKind(24),
                             .operation = {.client = 7, .sequence = ++sequence_},
                             .key = partition::lease_name(static_cast<uint64_t>(i) + 1)};
    grant.body = make_body([&](auto& builder) { return leases::CreateGrant(builder, 1000); });
    apply(grant, 1000);
  }
  expiry_.begin();
  expire(3000);
  EXPECT_EQ(expiry_.take_ended().size(), 600u);
  put("k", 100, 3000);
  replica_.write();
  expiry_.begin();
  expire(4000);
  EXPECT_EQ(expiry_.take_ended().size(), 600u);
  EXPECT_FALSE(replica_.get("k").has_value());
}

TEST_F(ExpiryTest, DowntimeEndsKeysAndNoLease) {
  const auto report = [&](int64_t wall_ms) {
    const partition::ClockReport clocks{true, {{NodeId(1), wall_ms, wall_ms}}};
    replica_.stage(
        {.kind = partition::kExpire, .value = clocks.encode(), .body = partition::expiry_of({})},
        LogTime(1000), kDowntimeLevel);
  };
  report(1'000'000);
  partition::Command grant{.kind = partition::CommandKind(24),
                           .operation = {.client = 7, .sequence = ++sequence_},
                           .key = partition::lease_name(1)};
  grant.body = make_body([&](auto& builder) { return leases::CreateGrant(builder, 5000); });
  apply(grant, 1000);
  put("short", 5000, 1000);
  put("long", 61'000, 1000);
  const Hash128 before = replica_.digest();
  report(1'060'000 + partition::Downtime::kMarginMs);
  EXPECT_NE(replica_.digest(), before);
  replica_.write();
  replica_.reopen();
  expiry_.begin();
  expire(2000);
  EXPECT_FALSE(replica_.get("short").has_value());
  EXPECT_TRUE(replica_.get("long").has_value());
  expire(2001);
  EXPECT_FALSE(replica_.get("long").has_value());
  expire(6000);
  EXPECT_TRUE(expiry_.take_ended().empty());
  expire(6001);
  EXPECT_EQ(expiry_.take_ended().size(), 1u);
}

TEST_F(ExpiryTest, FindsLaterDeadlinesWhenAllKnownOnesAreRenewed) {
  for (int i = 0; i < 1000; ++i) put("renewed" + std::to_string(i), 100, 1000);
  put("abandoned", 200, 1000);
  replica_.write();
  expiry_.begin();
  load();
  for (int i = 0; i < 1000; ++i) put("renewed" + std::to_string(i), kDay, 1050);
  expire(1201);
  EXPECT_FALSE(replica_.get("abandoned").has_value());
}

TEST_F(ExpiryTest, TombstonesAreNoLiveDeadlines) {
  expiry_.begin();
  EXPECT_EQ(expiry_.first_live_deadline(), LogTime()) << "any may be near until they are loaded";
  load();
  EXPECT_FALSE(expiry_.has_deadlines());
  put("deleted", 0, 1000);
  apply(partition::delete_command("deleted", ++sequence_), 1000);
  ASSERT_TRUE(expiry_.skip_tombstones(replica_.machine()));
  EXPECT_TRUE(expiry_.has_deadlines());
  EXPECT_EQ(expiry_.first_live_deadline(), std::nullopt);
  put("late", 2 * kDay, 1000);
  EXPECT_EQ(expiry_.first_live_deadline(), LogTime(1000 + 2 * kDay));
  put("soon", 500, 1000);
  ASSERT_TRUE(expiry_.skip_tombstones(replica_.machine()));
  EXPECT_EQ(expiry_.first_live_deadline(), LogTime(1500));
  expire(1501);
  ASSERT_TRUE(expiry_.skip_tombstones(replica_.machine()));
  EXPECT_EQ(expiry_.first_live_deadline(), LogTime(1000 + 2 * kDay));
}

TEST(ExpiryPace, ALateLoopTakesOneStep) {
  ExpiryPace pace;
  Time now = Time() + Duration::seconds(1);
  EXPECT_EQ(pace.step_keys(now, false), ExpiryPace::kStepKeysMax);
  for (int turn = 0; turn < 3; ++turn, now = now + Duration::millis(50)) {
    pace.on_request(now);
    ASSERT_LE(pace.next_step(), now);
    ASSERT_EQ(pace.step_keys(now, false), ExpiryPace::kStepKeys);
    pace.on_step(ExpiryPace::kStepKeys, now);
    EXPECT_GT(pace.next_step(), now);
  }
}

TEST(ExpiryPace, ReadsFromTheDiskSlowIt) {
  ExpiryPace warm;
  const Time now = Time() + Duration::seconds(1);
  warm.on_request(now);
  ExpiryPace cold = warm;
  warm.on_step(ExpiryPace::kStepKeys, now, 0);
  cold.on_step(ExpiryPace::kStepKeys, now, ExpiryPace::kStepKeys);
  EXPECT_GT(cold.next_step(), warm.next_step());
}

TEST(ExpiryPace, StepsKeepUpWithTheWrites) {
  ExpiryPace pace;
  const Time now = Time() + Duration::seconds(1);
  pace.on_request(now);
  pace.on_deadlines(1000);
  size_t expired = 0;
  while (pace.next_step() <= now) {
    const size_t keys = pace.step_keys(now, false);
    pace.on_step(keys, now);
    expired += keys;
  }
  EXPECT_EQ(expired, 2000 + ExpiryPace::kStepKeys);
}

}  // namespace
}  // namespace kahuna::node
