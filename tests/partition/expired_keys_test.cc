// Conditions on keys that have expired, and writes that keep the time of a leased key.
#include <gtest/gtest.h>

#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

constexpr SemanticLevel kReleasedLevel{12};

class ExpiredKeys : public ::testing::TestWithParam<SemanticLevel> {
 protected:
  static constexpr uint64_t kLease = 7;

  // Each command comes a second after the last.
  Reply run(Command command, SemanticLevel level = GetParam()) {
    command.operation = {.client = 1, .sequence = ++commands_, .birth = state().last_stamp()};
    return store_.stage(command, LogTime(1000 * commands_), level);
  }
  static Command put(uint64_t ttl_ms, bool keeps_ttl = false, uint64_t lease = 0) {
    return {.kind = kPut, .key = "k", .body = make_body([&](auto& builder) {
                                        return keys::CreatePut(builder, ttl_ms, keeps_ttl, lease);
                                      })};
  }
  static Command expiry() { return {.kind = kExpire, .body = expiry_of({position_of("k")})}; }
  bool holds(int64_t revision, SemanticLevel level = GetParam()) {
    const Command swap{.key = "k", .conditions = {.if_revision = Revision(revision)}};
    return run(swap, level).outcome == Outcome::kDone;
  }
  void restart() {
    store_.write();
    store_.reopen();
  }
  StateMachine& state() { return store_.machine(); }
  static bool is_released() { return GetParam() == kReleasedLevel; }

 private:
  TestReplica store_;
  uint64_t commands_ = 0;
};

TEST_P(ExpiredKeys, RevisionOfADueKeyMatchesOnlyInReleasedEntries) {
  run(put(500));
  EXPECT_EQ(holds(0), is_released());
}

TEST_P(ExpiredKeys, MarkOutlastsARestart) {
  run(put(500));
  run(expiry());
  restart();
  EXPECT_EQ(state().seen(position_of("k"), kLatest)->is_expired, !is_released());
  EXPECT_FALSE(holds(-1));
  EXPECT_EQ(holds(0), is_released());
}

TEST_P(ExpiredKeys, NextWriteContinuesTheRevisions) {
  run(put(500));
  run(expiry());
  EXPECT_EQ(run({.key = "k", .conditions = {.if_absent = true}}).revision, Revision(1));
  EXPECT_TRUE(holds(1));
}

TEST_P(ExpiredKeys, RevisionOfADeletionMatches) {
  run(put(5000));
  run({.kind = CommandKind::kDelete, .key = "k"});
  EXPECT_FALSE(holds(0));
  EXPECT_TRUE(holds(1));
}

TEST_P(ExpiredKeys, TombstoneOfTheReleasedLevelOpensWithItsRevision) {
  run(put(500), kReleasedLevel);
  run(expiry(), kReleasedLevel);
  restart();
  EXPECT_FALSE(state().get("k")->has_value());
  EXPECT_EQ(run({.key = "k"}).revision, Revision(1));
}

TEST_P(ExpiredKeys, KeepingTheTimeKeepsTheLease) {
  run(put(0, false, kLease));
  run(put(0, /*keeps_ttl=*/true));
  EXPECT_EQ(state().get("k").value().value().fields.lease, is_released() ? 0 : kLease);
  run(put(0));
  EXPECT_EQ(state().get("k").value().value().fields.lease, 0U);
}

INSTANTIATE_TEST_SUITE_P(Levels, ExpiredKeys, ::testing::Values(kReleasedLevel, kExpiryMarkLevel));

}  // namespace
}  // namespace kahuna::partition
