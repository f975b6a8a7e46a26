// How long a partition stores its replies.
#include <gtest/gtest.h>

#include <string>

#include "kahuna/partition/format/rows.h"
#include "tests/partition/noted_commit.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

Reply apply_at(TestReplica& replica, const Command& command, uint64_t now_ms) {
  return replica.stage(command, LogTime(now_ms), kKeptRepliesLevel);
}

// As an idle leader does.
void free_due_replies(TestReplica& replica) {
  for (int i = 0; i < 1000 && replica.machine().replies_due(); ++i)
    apply_at(replica, {.kind = kExpire, .body = expiry_of({})},
             replica.machine().replies_due().value() + 1);
  replica.write();
}

TEST(StoredReplies, Stay15SecondsAt25000WritesASecond) {
  TestReplica replica;
  for (uint64_t n = 1; n <= 375'000; ++n) {
    apply_at(replica, set_command("k", "v", n), n / 25);
    if (n % 25'000 == 0) replica.write();
  }
  const Hash128 digest = replica.digest();
  replica.reopen();
  EXPECT_EQ(replica.digest(), digest);
  const Reply retry = apply_at(replica, set_command("k", "v", 1), 15'001);
  EXPECT_TRUE(retry.replayed);
  EXPECT_EQ(retry.revision, Revision(0));

  free_due_replies(replica);
  EXPECT_LT(replica.machine().operation_records(), 70'000U);
  EXPECT_GE(replica.machine().operation_records(), kOperationRecordsMax);
  EXPECT_EQ(apply_at(replica, set_command("k", "v", 1), 0).outcome, Outcome::kTooOld);
}

TEST(StoredReplies, AnEntryFreesTheOldOnesAndNoRecentOne) {
  TestReplica replica;
  for (uint64_t n = 1; n <= 1100; ++n)
    apply_at(replica, set_command("k", "v", n), n <= 1000 ? 1 : 10'000);
  EXPECT_FALSE(replica.machine().has_old_replies(LogTime(15'000)));
  EXPECT_TRUE(replica.machine().has_old_replies(LogTime(20'000)));
  apply_at(replica, {.kind = kExpire, .body = freeing_old_replies()}, 20'000);
  EXPECT_EQ(replica.machine().operation_records(), 100U);
  EXPECT_FALSE(replica.machine().has_old_replies(LogTime(20'000)));
  EXPECT_EQ(apply_at(replica, set_command("k", "v", 1000), 20'000).outcome, Outcome::kTooOld);
  EXPECT_TRUE(apply_at(replica, set_command("k", "v", 1001), 20'000).replayed);
  replica.write();
  const Hash128 digest = replica.digest();
  replica.reopen();
  EXPECT_EQ(replica.digest(), digest);
}

TEST(StoredReplies, RecentOnesHaveALimit) {
  TestReplica replica(whole_space(), {.operation_records_max = 2, .recent_records_max = 5});
  for (uint64_t n = 1; n <= 6; ++n) apply_at(replica, set_command("k", "v", n), 1);
  EXPECT_EQ(replica.machine().operation_records(), 5U);
}

TEST(StoredReplies, ALongOneOutlastsARestartAndThenLeavesItsSummary) {
  TestReplica replica;
  const std::string reply(kLongReplyBytesMax, 'r');
  for (uint64_t n = 1; n <= 3; ++n) apply_at(replica, noted_commit("k", n, reply), 1);
  const auto retry = [&] { return apply_at(replica, noted_commit("k", 1, "other"), 15'001).body; };
  EXPECT_EQ(retry(), reply);
  replica.collect();
  EXPECT_EQ(retry(), reply);
  replica.save_collected();
  replica.write();
  replica.reopen();
  EXPECT_EQ(retry(), reply);

  free_due_replies(replica);
  EXPECT_EQ(retry(), "summary");
  for (const auto& [row, value] : replica.rows()) EXPECT_LT(value.size(), 1000U);
}

TEST(StoredReplies, AnEarlierLevelKeepsItsRulesAndItsFormat) {
  constexpr SemanticLevel kEarlier = kKeptRepliesLevel.prev();
  TestReplica replica(whole_space(), {.operation_records_max = 2});
  for (uint64_t n = 1; n <= 3; ++n) replica.stage(set_command("k", "v", n), {}, kEarlier);
  EXPECT_EQ(replica.machine().operation_records(), 2U);
  EXPECT_EQ(replica.stage(noted_commit("k", 4, std::string(300, 'r')), {}, kEarlier).outcome,
            Outcome::kRefused);
  const auto open_as_earlier = [&] {
    replica.write();
    return StateMachine::open(replica.engine(), whole_space(), {.level_max = kEarlier});
  };
  EXPECT_TRUE(open_as_earlier());
  replica.reopen();
  EXPECT_TRUE(apply_at(replica, set_command("k", "v", 3), 1).replayed);
  EXPECT_EQ(open_as_earlier().error().code, ErrorCode::kVersion);
}

}  // namespace
}  // namespace kahuna::partition
