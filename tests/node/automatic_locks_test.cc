// The automatic locks of kahuna/node/lock_table/lock_rules.h.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>

#include "kahuna/node/lock_table/lock_table.h"

namespace kahuna::node::automatic_test {
namespace {

using enum LockKind;
using enum LockVerdict;
constexpr LockKind kClaim = kAutomatic;
constexpr Time kStart = Time::from_nanos(1'000'000'000);

// Each letter is a key.
LockRequest request_for(LockKind kind, uint64_t age, std::string_view keys, uint32_t depth = 0) {
  LockRequest request{
      {.kind = kind,
       .owner = kind == kAutomatic ? automatic_owner(Timestamp(age)) : LockOwner{age, 1},
       .age = Timestamp(age),
       .depth = depth}};
  for (const char key : keys) request.ranges.push_back({std::string(1, key)});
  return request;
}
LockRequest read_of(uint64_t age, std::string_view key, uint32_t depth = 0) {
  LockRequest request = request_for(kAutomatic, age, key, depth);
  request.terms.restarts = true;
  return request;
}
LockRequest prepare_of(uint64_t age, std::string_view keys, bool restarts = true) {
  LockRequest request = request_for(kWrite, age, keys);
  request.terms.is_prepare = request.terms.validates = true;
  request.terms.restarts = restarts;
  return request;
}
// A waiter's number is its age.
LockVerdict enter(LockTable& table, const LockRequest& request) {
  const LockTable::Decision decision = table.lock(request, kStart);
  if (decision.verdict == kWait) table.wait(request.terms.age.value(), request, decision, kStart);
  return decision.verdict;
}
std::vector<uint64_t> after_release(LockTable& table, const LockOwner& owner) {
  table.release(owner);
  std::vector<uint64_t> ages;
  for (const auto& [age, decision] : table.resolve(kStart)) ages.push_back(age);
  return ages;
}
using Ages = std::vector<uint64_t>;

TEST(AutomaticLocks, PrepareHoldsItsKeysUntilItIsResolved) {
  LockTable table;
  EXPECT_EQ(enter(table, read_of(5, "a")), kPass);
  EXPECT_EQ(enter(table, read_of(9, "a")), kWait);
  EXPECT_EQ(enter(table, request_for(kWrite, 7, "a")), kWait);
  EXPECT_EQ(enter(table, request_for(kWrite, 11, "a")), kWait);
  EXPECT_EQ(enter(table, prepare_of(5, "a")), kPass);
  EXPECT_EQ(after_release(table, automatic_owner(Timestamp(5))), Ages());
  EXPECT_EQ(after_release(table, {5, 1}), (Ages{7, 9}));
}

TEST(AutomaticLocks, AWriteRanksAsTheTurnOfItsClient) {
  LockTable table;
  LockRequest turn = request_for(kAutomatic, 6, "ab"), write = request_for(kWrite, 9, "a");
  turn.terms.is_turn = write.terms.validates = true;
  turn.terms.client = 1;
  EXPECT_EQ(enter(table, turn), kPass);
  EXPECT_EQ(enter(table, request_for(kClaim, 7, "b")), kWait);
  write.terms.client = 2;
  EXPECT_FALSE(table.rank_of(write));
  write.terms.client = 1;
  write.terms.rank = table.rank_of(write);
  EXPECT_EQ(enter(table, write), kPass);
  table.end_turn(write);
  EXPECT_EQ(after_release(table, {}), Ages{7});
}

TEST(AutomaticLocks, RestartingPrepareDoesNotWaitForAnOlderOne) {
  LockTable table;
  enter(table, prepare_of(2, "a", /*restarts=*/false));
  enter(table, prepare_of(3, "b"));
  EXPECT_EQ(enter(table, prepare_of(4, "a")), kRestart);
  EXPECT_EQ(enter(table, prepare_of(5, "b")), kRestart);
}

TEST(AutomaticLocks, YoungerReservationsDoNotStarveAPlainWrite) {
  LockTable table;
  const auto reserve = [&](uint64_t age) {
    WideLock lock{.age = Timestamp(age), .until = Time::max()};
    lock.positions.add("a", {});
    table.hold_wide(automatic_owner(Timestamp(age)), lock);
  };
  reserve(1);
  EXPECT_EQ(enter(table, request_for(kWrite, 2, "a")), kWait);
  reserve(3);
  table.end_wide(automatic_owner(Timestamp(1)), kStart, kStart);
  EXPECT_EQ(after_release(table, {}), Ages{2});
}

TEST(AutomaticLocks, ARenewedReservationLastsItsTimeAgainUpToItsLimit) {
  const auto after = [](int64_t millis) { return kStart + Duration::millis(millis); };
  const LockOwner owner = automatic_owner(Timestamp(1));
  LockTable table;
  const auto stands_at = [&](int64_t millis) {
    table.expire(after(millis));
    return table.covers("a");
  };
  WideLock lock{.age = Timestamp(1),
                .until = after(1'000),
                .lasts = Duration::seconds(1),
                .renewed_until_max = after(2'500)};
  lock.positions.add("a", {});
  table.hold_wide(owner, lock);
  table.renew_wide(owner, after(900));
  EXPECT_TRUE(stands_at(1'899));
  table.renew_wide(owner, after(1'899));
  EXPECT_TRUE(stands_at(2'499));
  EXPECT_FALSE(stands_at(2'500));
  table.renew_wide(owner, after(2'500));
  EXPECT_FALSE(stands_at(2'500));
}

TEST(AutomaticLocks, FreeKeyIsKeptForAnOlderWaiter) {
  LockTable table;
  enter(table, read_of(1, "a"));
  EXPECT_EQ(enter(table, request_for(kWrite, 2, "ab")), kWait);
  EXPECT_EQ(enter(table, read_of(3, "b")), kWait);
  EXPECT_EQ(enter(table, read_of(1, "b", 1)), kPass);
  EXPECT_EQ(after_release(table, automatic_owner(Timestamp(1))), (Ages{2, 3}));
}

TEST(AutomaticLocks, ReadsInOneOrderWaitAndOthersRestart) {
  LockTable table;
  enter(table, read_of(1, "a"));
  enter(table, read_of(1, "x", 1));
  EXPECT_EQ(enter(table, read_of(2, "x", 1)), kWait);
  EXPECT_EQ(enter(table, read_of(3, "a", 1)), kRestart);
}

TEST(AutomaticLocks, RefuseOnlyTransactionsThatRestart) {
  LockTable table;
  enter(table, request_for(kClaim, 1, "abc"));
  EXPECT_EQ(enter(table, prepare_of(2, "a")), kRestart);
  EXPECT_EQ(enter(table, prepare_of(3, "b", /*restarts=*/false)), kWait);
  LockRequest firm = request_for(kFirm, 4, "c");
  firm.terms.no_wait = true;
  EXPECT_EQ(enter(table, firm), kPreempt);
}

TEST(AutomaticLocks, AnExplicitLockWaitsOnlyForOlderWaiters) {
  LockTable table;
  enter(table, prepare_of(3, "a"));
  EXPECT_EQ(enter(table, request_for(kClaim, 2, "a")), kWait);
  EXPECT_EQ(enter(table, request_for(kExplicit, 4, "a")), kWait);
  EXPECT_EQ(enter(table, request_for(kExplicit, 1, "a")), kPass);
}

TEST(AutomaticLocks, WaitOnlyBrieflyForAnExplicitLock) {
  LockTable table;
  enter(table, request_for(kExplicit, 1, "a"));
  EXPECT_EQ(enter(table, request_for(kWrite, 2, "ab")), kWait);
  EXPECT_EQ(enter(table, read_of(3, "a")), kWait);
  EXPECT_EQ(enter(table, request_for(kWrite, 4, "b")), kWait);
  ASSERT_EQ(table.next_expiry(), kStart + kShortLock);
  table.expire(kStart + kShortLock);
  EXPECT_EQ(table.resolve(kStart + kShortLock).size(), 2U);
  EXPECT_EQ(table.waiters(), 1U);
}

// Transactions read keys of three partitions in any order. No lock expires.
class Cluster {
 public:
  Cluster() : all_(*rc::gen::inRange<size_t>(2, 9)) {
    for (Transaction& each : all_)
      for (int left = *rc::gen::inRange(1, 5); left > 0; --left)
        if (const char key = *rc::gen::inRange('a', 'g'); !each.keys.contains(key))
          each.keys += key;
  }

  void run() {
    while (!std::ranges::all_of(all_, &Transaction::has_ended)) {
      std::vector<size_t> ready;
      for (size_t i = 0; i < all_.size(); ++i)
        if (!all_[i].has_ended && !all_[i].waits) ready.push_back(i);
      RC_ASSERT(!ready.empty());
      step(*rc::gen::elementOf(ready) + 1);
      for (LockTable& table : tables_)
        for (const auto& [age, decision] : table.resolve(kStart)) note(age, decision.verdict);
    }
    RC_ASSERT(std::ranges::all_of(tables_, &LockTable::empty));
  }

 private:
  struct Transaction {
    std::string keys;
    uint32_t claimed = 0, read = 0;  // keys
    size_t partition = 3;            // of the next claim
    bool waits = false, must_restart = false, has_ended = false;
  };
  static size_t partition_of(char key) { return static_cast<size_t>(key - 'a') / 2; }

  void step(uint64_t age) {
    Transaction& its = all_[age - 1];
    if (std::exchange(its.must_restart, false)) {
      for (LockTable& table : tables_) table.release(automatic_owner(Timestamp(age)));
      RC_ASSERT(its.read > its.claimed);  // a claimed key ends no attempt
      its.claimed = its.read;
      its.partition = 0;
    } else if (its.partition < tables_.size()) {
      std::string keys = its.keys.substr(0, its.claimed);
      const bool is_last = partition_of(std::ranges::max(keys)) == its.partition;
      std::erase_if(keys, [&](char key) { return partition_of(key) != its.partition; });
      note(age, enter(tables_[its.partition++],
                      request_for(kClaim, age, keys, is_last ? kLastClaimDepth : 0)));
    } else if (its.read < its.keys.size()) {
      const uint32_t depth = its.read + (its.claimed > 0 ? kLastClaimDepth : 0);
      const std::string key = its.keys.substr(its.read++, 1);
      note(age, enter(tables_[partition_of(key[0])], read_of(age, key, depth)));
    } else {
      commit(age);
    }
  }

  void commit(uint64_t age) {
    for (const char key : all_[age - 1].keys)
      RC_ASSERT(enter(tables_[partition_of(key)], prepare_of(age, std::string(1, key))) == kPass);
    for (LockTable& table : tables_) table.release({age, 1});
    all_[age - 1].has_ended = true;
  }

  void note(uint64_t age, LockVerdict verdict) {
    all_[age - 1].waits = verdict == kWait;
    all_[age - 1].must_restart = verdict == kRestart;
  }

  std::vector<Transaction> all_;
  std::array<LockTable, 3> tables_;
};

RC_GTEST_PROP(AutomaticLocksModel, NoCycleForms, ()) {
  for (int i = 0; i < 20; ++i) Cluster().run();
}

}  // namespace
}  // namespace kahuna::node::automatic_test
