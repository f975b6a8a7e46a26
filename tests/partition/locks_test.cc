// Locks, evaluated at apply (kahuna/partition/format/lock.h).
#include <gtest/gtest.h>

#include "kahuna/partition/format/fence.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/locks_generated.h"
#include "schemas/txn_generated.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

constexpr uint64_t kDay = uint64_t{24} * 60 * 60 * 1000;

class LockTest : public testing::Test {
 protected:
  Reply ask(CommandKind kind, const std::string& name, std::string body, uint64_t now) {
    Command command{.kind = kind,
                    .operation = {.client = 7, .sequence = ++sequence_},
                    .key = std::string(kLockPrefix) + name,
                    .body = std::move(body)};
    return replica_.stage(command, LogTime(now), kBodiesLevel);
  }
  static auto bytes(auto& builder, std::string_view text) {
    return builder.CreateVector(reinterpret_cast<const uint8_t*>(text.data()), text.size());
  }
  Reply lock(const std::string& owner, uint64_t now, uint64_t ttl_ms = 1000, bool shared = false,
             LockAttempt attempt = LockAttempt::kOnly) {
    return ask(kLock, "job", make_body([&](auto& builder) {
                 return locks::CreateAcquire(builder, bytes(builder, owner), ttl_ms, shared, 0, 0,
                                             static_cast<uint8_t>(attempt));
               }),
               now);
  }
  Reply permit(const std::string& owner, uint32_t limit, const std::string& behind = "",
               SemanticLevel level = kLockLimitLevel) {
    const std::string body = make_body([&](auto& builder) {
      const auto its = bytes(builder, owner);
      return locks::CreateAcquire(builder, its, 1000, false, its, 0, 0, limit);
    });
    return replica_.stage(
        {.kind = kLock,
         .operation = {.client = 7, .sequence = ++sequence_},
         .key = std::string(kLockPrefix) + "job",
         .body = behind.empty() ? body : lock_attempt(body, LockAttempt::kWaits, behind)},
        LogTime(0), level);
  }
  Reply with_owner(CommandKind kind, const std::string& owner, uint64_t now, uint64_t ttl_ms = 0) {
    return ask(kind, "job", make_body([&](auto& builder) {
                 flatbuffers::Offset<flatbuffers::Vector<uint8_t>> named;
                 if (!owner.empty()) named = bytes(builder, owner);
                 return locks::CreateOwner(builder, named, ttl_ms);
               }),
               now);
  }
  Reply unlock(const std::string& owner, uint64_t now) { return with_owner(kUnlock, owner, now); }
  Reply renew(const std::string& owner, uint64_t now, uint64_t ttl_ms) {
    return with_owner(CommandKind(32), owner, now, ttl_ms);
  }
  void expire(uint64_t now) {
    const std::string position = position_of(std::string(kLockPrefix) + "job");
    replica_.stage({.kind = kExpire, .body = expiry_of({position}, kLatest)}, LogTime(now),
                   kBodiesLevel);
  }

  TestReplica replica_;
  uint64_t sequence_ = 0;
};

TEST_F(LockTest, ALimitBoundsTheHolders) {
  EXPECT_EQ(room_after(permit("a", 2).body), 1u);
  EXPECT_EQ(permit("b", 2).revision, Revision(1));
  const Reply busy = permit("c", 2);
  EXPECT_EQ(busy.outcome, Outcome::kNotSet);
  EXPECT_EQ(busy.body, "held by 'a' (token 0), 'b' (token 1), with the limit 2");
  EXPECT_EQ(permit("a", 2).revision, Revision(0)) << "a holder enters again";
  EXPECT_TRUE(permit("c", 3).body.starts_with("the lock's holders have the limit 2,"));
  EXPECT_EQ(lock("c", 0, 1000, /*shared=*/true).outcome, Outcome::kUnfit);
  unlock("a", 0);
  EXPECT_EQ(permit("d", 2, /*behind=*/"c").body, kPermitIsFree);
  EXPECT_EQ(permit("c", 2, /*behind=*/"b").outcome, Outcome::kDone);
}

TEST_F(LockTest, AnEntryOfAnOlderLevelWithALimitIsExclusive) {
  EXPECT_EQ(permit("a", 2, "", kOldestLiveLevel).outcome, Outcome::kDone);
  const Reply busy = permit("b", 2, "", kOldestLiveLevel);
  EXPECT_EQ(busy.outcome, Outcome::kNotSet);
  EXPECT_EQ(busy.body, "");
}

TEST_F(LockTest, AFencePassesExactlyWhileItsHoldExists) {
  const auto passes = [&](uint64_t token, uint64_t now) {
    const std::string body = make_body([&](auto& builder) {
      const auto from = bytes(builder, position_of(std::string(kLockPrefix) + "job"));
      const auto read = txn::CreateRead(builder, from, 0, kLatest.value(), 2, false, 0, token + 1);
      return txn::CreateTransaction(builder, 0, builder.CreateVector(&read, 1));
    });
    const Command commit{.kind = kCommit, .operation = {7, ++sequence_}, .key = "k", .body = body};
    return replica_.stage(commit, LogTime(now), kFenceLevel).outcome == Outcome::kDone;
  };
  EXPECT_FALSE(passes(0, 0));
  for (const char* owner : {"renews", "expires", "leaves"}) lock(owner, 0, 1000, /*shared=*/true);
  unlock("leaves", 10);
  renew("renews", 10, 5000);
  EXPECT_FALSE(passes(2, 10));
  EXPECT_TRUE(passes(1, 1000));
  EXPECT_FALSE(passes(1, 1001)) << "before its expiry is in the log";
  lock("joins", 1002, 1000, /*shared=*/true);
  EXPECT_TRUE(passes(0, 1003));
}

TEST_F(LockTest, GivesEachNewHolderTheNextToken) {
  EXPECT_EQ(lock("a", 0).revision, Revision(0));
  const Reply again = lock("a", 10);
  EXPECT_EQ(again.outcome, Outcome::kDone);
  EXPECT_EQ(again.revision, Revision(0));
  EXPECT_EQ(lock("b", 10).outcome, Outcome::kNotSet);
  EXPECT_EQ(unlock("b", 10).outcome, Outcome::kNotSet);
  EXPECT_EQ(unlock("a", 10).outcome, Outcome::kDone);
  EXPECT_EQ(unlock("a", 10).outcome, Outcome::kNotFound);
  EXPECT_EQ(lock("b", 20).revision, Revision(1));
  EXPECT_EQ(unlock("", 30).outcome, Outcome::kDone);
  EXPECT_EQ(lock("a", 40).revision, Revision(2));
}

TEST_F(LockTest, IsFreeWhenItsTimeIsOver) {
  lock("a", 0, 1000);
  EXPECT_EQ(lock("b", 1000).outcome, Outcome::kNotSet);
  EXPECT_EQ(renew("a", 900, 1000).outcome, Outcome::kDone);
  EXPECT_EQ(lock("b", 2000).outcome, Outcome::kNotSet);
  EXPECT_EQ(lock("b", 2001).revision, Revision(1));
  EXPECT_EQ(renew("a", 2002, 1000).outcome, Outcome::kNotSet);
  expire(3002);
  EXPECT_EQ(renew("b", 3002, 1000).outcome, Outcome::kNotFound);
}

TEST_F(LockTest, AdmitsSeveralSharedHolders) {
  EXPECT_EQ(lock("a", 0, 1000, true).revision, Revision(0));
  EXPECT_EQ(lock("b", 0, 5000, true).revision, Revision(1));
  EXPECT_EQ(lock("c", 0).outcome, Outcome::kNotSet);
  EXPECT_EQ(lock("a", 0).outcome, Outcome::kUnfit) << "it would believe that it holds it alone";
  expire(1500);
  EXPECT_EQ(lock("c", 1500).outcome, Outcome::kNotSet) << "b has time left";
  EXPECT_EQ(unlock("b", 1500).outcome, Outcome::kDone);
  EXPECT_EQ(lock("c", 1500).revision, Revision(2));
}

TEST_F(LockTest, RemembersNoAttemptOfARequestThatWaits) {
  lock("a", 0);
  EXPECT_EQ(lock("b", 0, 1000, false, LockAttempt::kWaits).outcome, Outcome::kWaits);
  unlock("a", 0);
  --sequence_;  // the unlock's; the waiting request was the one before
  --sequence_;
  EXPECT_EQ(lock("b", 0, 1000, false, LockAttempt::kWaits).outcome, Outcome::kDone);
  ++sequence_;
  EXPECT_EQ(lock("b", 0, 1000, false, LockAttempt::kBehind).revision, Revision(1));
  EXPECT_EQ(lock("c", 0, 1000, false, LockAttempt::kBehind).outcome, Outcome::kWaits);
}

TEST_F(LockTest, TokensRiseWhenTheLocksTraceIsForgotten) {
  for (int i = 0; i < 3; ++i) {
    lock("a", 0);
    unlock("a", 0);
  }
  expire(kDay + 1);
  replica_.write();
  replica_.reopen();
  EXPECT_EQ(lock("b", kDay + 2).revision, Revision(3));
}

TEST_F(LockTest, IsNoKey) {
  lock("a", 0);
  replica_.write();
  EXPECT_FALSE(replica_.get("job").has_value());
  EXPECT_FALSE(validate(set_command(std::string(kLockPrefix) + "job", "v", 1)).has_value());
  Command nameless{.kind = kLock, .operation = {.client = 7, .sequence = 1}, .key = "job"};
  EXPECT_FALSE(validate(nameless).has_value());
}

}  // namespace
}  // namespace kahuna::partition
