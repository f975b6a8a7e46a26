#include <gtest/gtest.h>

#include "kahuna/gateway/redis/execution/watch_turns.h"
#include "kahuna/partition/format/position.h"

namespace kahuna::gateway::redis {
namespace {

struct RedisWatchTurns : ::testing::Test {
  static constexpr Duration kClaim = Duration::millis(250);

  std::optional<Turn> hold(bool has_lost) {
    std::optional<Turn> turn = turns.take({"hot"}, has_lost ? loser : 0, now);
    if (!turn) return turn;
    turn->lasts = kClaim;
    return turns.begin(*turn, now) ? turn : std::nullopt;
  }

  WatchTurns turns;
  uint64_t loser = 0;
  Time now = Time::from_nanos(1);
};

TEST_F(RedisWatchTurns, EachLossGivesAnyConnectionOneTurnWithAllKeysOfItsExec) {
  EXPECT_FALSE(hold(false));
  turns.on_lost({"hot", "log"}, loser, now);
  std::optional<Turn> turn = hold(false);
  ASSERT_TRUE(turn);
  EXPECT_EQ(turn->claims.size(), 2U);
  EXPECT_TRUE(turn->claims.contains({partition::position_of("log"), {}}));
  turns.settle(*turn, {});
  EXPECT_FALSE(hold(false));
  turns.on_lost({"hot"}, loser, now);
  now = now + node::Losses::kRemembered;
  EXPECT_FALSE(hold(true));
}

TEST_F(RedisWatchTurns, AnIdleWatcherDoesNotTakeTheTurnOfTheLoser) {
  turns.on_lost({"hot"}, loser, now);
  ASSERT_TRUE(hold(false));
  now = now + kClaim;
  EXPECT_TRUE(hold(true));
}

TEST_F(RedisWatchTurns, TurnsThatWereTakenTogetherEndAfterAWastedOne) {
  for (int i = 0; i < 2; ++i) turns.on_lost({"hot"}, loser, now);
  std::optional<Turn> queued = turns.take({"hot"}, loser, now);
  ASSERT_TRUE(queued && hold(true));
  EXPECT_FALSE(turns.begin(*queued, now + kClaim));
}

TEST_F(RedisWatchTurns, WatchersThatNeverWriteWasteATenthOfTheTime) {
  for (const Duration length : {Duration::millis(5), kClaim}) {
    const Time began = now;
    Duration wasted;
    for (bool is_own = false; now < began + Duration::seconds(100); is_own = !is_own) {
      turns.on_lost({"hot", std::to_string(now.nanos())}, loser, now);
      std::optional<Turn> turn = hold(is_own);
      now = now + (turn ? length : Duration::millis(5));
      if (!turn) continue;
      wasted += length;
      if (length < kClaim) turns.settle(*turn, length);
    }
    EXPECT_GT(wasted, Duration::seconds(5));
    EXPECT_LE(wasted, Duration::seconds(11));
  }
}

}  // namespace
}  // namespace kahuna::gateway::redis
