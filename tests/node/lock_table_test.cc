#include "kahuna/node/lock_table/lock_table.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <utility>

#include "kahuna/partition/format/prefix_ranges.h"

namespace kahuna::node {
namespace {

using namespace literals;

constexpr Time kNow = Time::from_nanos(1'000'000'000);

// Of a transaction whose first attempt began at `age`.
LockRequest lock_request(uint64_t age, std::string from, std::string to, bool exclusive = true) {
  return {{.owner = {.client = age, .session = 1}, .age = Timestamp(age)},
          {{std::move(from), std::move(to), exclusive}}};
}
LockRequest plain_write(std::string from, std::string to) {
  return {{.kind = LockKind::kWrite, .age = Timestamp(1000)}, {{std::move(from), std::move(to)}}};
}
// The commit of that transaction.
LockRequest as_write(LockRequest request) {
  request.terms.kind = LockKind::kWrite;
  request.terms.session = request.terms.owner;
  request.ranges[0].exclusive = true;
  return request;
}
LockRequest firm(LockRequest lock_request) {
  lock_request.terms.kind = LockKind::kFirm;
  lock_request.terms.no_wait = true;
  return lock_request;
}
std::vector<uint64_t> granted_in(const LockTable::Ended& ended) {
  std::vector<uint64_t> numbers;
  for (const auto& [number, decision] : ended)
    if (decision.is_granted()) numbers.push_back(number);
  return numbers;
}

class LockTableTest : public testing::Test {
 protected:
  bool lock(const LockRequest& lock_request, Duration later = {}) {
    table_.expire(kNow + later);
    return table_.lock(lock_request, kNow + later).is_granted();
  }
  bool may_write(const LockRequest& lock_request, Duration later = {}) {
    return lock(as_write(lock_request), later);
  }
  void wait(uint64_t number, const LockRequest& lock_request) {
    table_.wait(number, lock_request, table_.check(lock_request, kNow), kNow);
  }
  std::vector<uint64_t> resolve(Duration later = {}) {
    table_.expire(kNow + later);
    return granted_in(table_.resolve(kNow + later));
  }

  LockTable table_;
};
using Numbers = std::vector<uint64_t>;

TEST_F(LockTableTest, SharedLocksLieBesideEachOtherAndExclusiveOnesAlone) {
  EXPECT_TRUE(lock(lock_request(10, "b", "d", /*exclusive=*/false)));
  EXPECT_TRUE(lock(lock_request(20, "c", "e", /*exclusive=*/false)));
  EXPECT_FALSE(lock(lock_request(30, "c", "d")));
  EXPECT_TRUE(lock(lock_request(30, "e", "f"))) << "ranges end before their last position";
  EXPECT_TRUE(lock(lock_request(40, "a", "b")));
  EXPECT_FALSE(lock(lock_request(50, "e", "f", /*exclusive=*/false)));
}

TEST_F(LockTableTest, TheClaimOfAPrefixDelaysOnlyTheWritersOfItsNames) {
  const auto claim = [&](uint64_t age, std::string_view prefix, bool of_redis) {
    const auto [from, to] = partition::prefix_range(prefix, of_redis);
    const Timestamp its(age);
    return lock(
        {{.kind = LockKind::kAutomatic, .owner = automatic_owner(its), .age = its}, {{from, to}}});
  };
  const auto write = [](std::string_view key, bool is_of_other_protocol) {
    LockRequest request = plain_write(partition::position_of(key), "");
    request.terms.is_of_other_protocol = is_of_other_protocol;
    return request;
  };
  EXPECT_TRUE(claim(10, "seat", /*of_redis=*/false));
  EXPECT_FALSE(claim(20, "", /*of_redis=*/true));
  EXPECT_TRUE(lock(write("room", false)));
  EXPECT_FALSE(lock(write("seat/1", true)));
  wait(1, write("seat2", false));
  table_.release(automatic_owner(Timestamp(10)));
  EXPECT_EQ(resolve(), Numbers{1});
  EXPECT_TRUE(claim(20, "", /*of_redis=*/true));
  EXPECT_FALSE(lock(write("room", false)));
  EXPECT_TRUE(lock(write("room", true)));
  EXPECT_TRUE(lock(write("__kahuna:~db1:room", false)));
}

LockRequest claim_of(uint64_t age, std::string position) {
  return {{.kind = LockKind::kAutomatic,
           .owner = automatic_owner(Timestamp(age)),
           .age = Timestamp(age)},
          {{std::move(position)}}};
}
LockRequest prepare_of(uint64_t age, std::string position, bool restarts) {
  return {{.kind = LockKind::kWrite,
           .owner = {.client = age, .session = 2},
           .age = Timestamp(age),
           .restarts = restarts,
           .validates = true,
           .is_prepare = true},
          {{std::move(position)}}};
}

TEST_F(LockTableTest, TheWriteOfASessionWaitsForAnOlderClaimThatHasPassedItsLock) {
  ASSERT_TRUE(lock(lock_request(20, "a", "")));
  ASSERT_TRUE(lock(claim_of(10, "a")));
  EXPECT_FALSE(may_write(lock_request(20, "a", "")));
  table_.release(automatic_owner(Timestamp(10)));
  EXPECT_FALSE(lock(lock_request(30, "a", ""))) << "the session has kept its place";
  EXPECT_TRUE(may_write(lock_request(20, "a", "")));
}

// The claim's write would wait for the firm lock.
TEST_F(LockTableTest, TheWriteUnderAFirmLockPassesAnOlderClaim) {
  ASSERT_TRUE(lock(firm(lock_request(20, "a", ""))));
  ASSERT_TRUE(lock(claim_of(10, "a")));
  LockRequest write = as_write(lock_request(20, "a", ""));
  write.terms.rank = table_.rank_of(write);
  EXPECT_TRUE(lock(write));
}

TEST_F(LockTableTest, AnOlderCommitEndsAYoungerClaimAtOnce) {
  ASSERT_TRUE(lock(claim_of(10, "a")));
  LockRequest commit = plain_write("a", "");
  commit.terms.age = Timestamp(5);
  EXPECT_TRUE(lock(commit));
  EXPECT_TRUE(table_.empty());
}

TEST_F(LockTableTest, AnOlderClaimWaitsOnlyForTheGrace) {
  ASSERT_TRUE(lock(claim_of(20, "a")));
  wait(1, claim_of(10, "a"));
  wait(2, claim_of(30, "a"));
  EXPECT_EQ(resolve(kShortLock - 1_ms), Numbers{});
  EXPECT_EQ(resolve(kShortLock), Numbers{1});
  table_.release(automatic_owner(Timestamp(10)));
  EXPECT_EQ(resolve(kShortLock), Numbers{}) << "the passed lock keeps its place";
}

TEST_F(LockTableTest, TheCommitOfTheYoungerHolderDoesNotProlongTheGrace) {
  ASSERT_TRUE(lock(claim_of(20, "a")));
  wait(1, claim_of(10, "a"));
  ASSERT_TRUE(lock(prepare_of(20, "a", /*restarts=*/true), 200_ms));
  EXPECT_EQ(resolve(200_ms), Numbers{});
  EXPECT_EQ(resolve(kShortLock), Numbers{1});
}

// Its other prepare may be waiting for the older transaction.
TEST_F(LockTableTest, APrepareThatMayWaitHasNoGrace) {
  ASSERT_TRUE(lock(prepare_of(20, "a", /*restarts=*/false)));
  EXPECT_TRUE(lock(claim_of(10, "a")));
  LockRequest in_turn = prepare_of(20, "b", /*restarts=*/false);
  in_turn.terms.rank = Timestamp(5);
  ASSERT_TRUE(lock(in_turn));
  EXPECT_FALSE(lock(claim_of(10, "b")));
}

// The claim would abort the write of each turn that it has waited for.
TEST_F(LockTableTest, APrepareInAnOlderTurnHasItsWholeGrace) {
  LockRequest in_turn = prepare_of(20, "a", /*restarts=*/false);
  in_turn.terms.rank = Timestamp(5);
  ASSERT_TRUE(lock(in_turn));
  LockRequest waiting = claim_of(10, "a");
  waiting.since = kNow - Duration::seconds(1);
  EXPECT_FALSE(table_.check(waiting, kNow).is_granted());
  EXPECT_TRUE(table_.check(waiting, kNow + kShortLock).is_granted());
}

// Two transactions would otherwise restart each other for as long as the explicit lock lasts.
TEST_F(LockTableTest, AYoungerClaimRestartsNoPrepareThatWaitsForAnOldExplicitLock) {
  const Time later = kNow + kShortLock;
  ASSERT_TRUE(lock(lock_request(10, "a", "")));
  const LockRequest prepare = prepare_of(20, "a", /*restarts=*/true);
  table_.wait(1, prepare, table_.check(prepare, later), later);
  ASSERT_TRUE(lock(claim_of(30, "a"), kShortLock));
  EXPECT_TRUE(table_.resolve(later).empty());
  table_.release(lock_request(10, "a", "").terms.owner);
  EXPECT_EQ(resolve(kShortLock), Numbers{1});
}

// Calls check(request, exclusive, held, is_old) for all pairs with these ages.
void for_all_pairs(uint64_t age, uint64_t held_age, const auto& check) {
  constexpr uint32_t kFlags = 17;
  for (uint32_t flags = 0; flags < 1U << kFlags; ++flags) {
    const auto has = [flags](uint32_t bit) { return ((flags >> bit) & 1U) != 0; };
    const auto kind = LockKind(flags & 3U), held_kind = LockKind((flags >> 2U) & 3U);
    const bool is_write = kind == LockKind::kWrite;
    check(LockTerms{.kind = kind,
                    .age = Timestamp(age),
                    .no_wait = has(4),
                    .restarts = has(5),
                    .depth = kind == LockKind::kAutomatic && has(6) ? 1U : 0U,
                    .validates = has(7),
                    .is_prepare = is_write && has(8),
                    .is_piece = is_write && has(9)},
          has(10),
          LockTerms{.kind = held_kind,
                    .age = Timestamp(held_age),
                    .restarts = has(11),
                    .yields = is_explicit(held_kind) && has(12),
                    .depth = has(13) ? kLastClaimDepth : 0,
                    .rank = Timestamp(has(14) ? 1 : 0),
                    .is_prepare = has(15)},
          has(16));
  }
}

// LR4: a client would run a committed transaction again after such a conflict.
TEST(LockRules, NoLockRestartsAWriteThatIsNoPrepare) {
  for (const uint64_t age : {5, 15})
    for_all_pairs(age, 10, [](const auto& request, bool exclusive, const auto& held, bool is_old) {
      if (request.kind != LockKind::kWrite || request.is_prepare) return;
      ASSERT_NE(meet_lock(request, exclusive, held, is_old), LockVerdict::kRestart);
      ASSERT_NE(meet_waiter(request), LockVerdict::kRestart);
    });
}

TEST(LockRules, AfterTheGraceOnlyAFirmLockStopsAnOlderRequest) {
  for_all_pairs(5, 10, [](const auto& request, bool exclusive, const auto& held, bool is_old) {
    if (!is_old || request.kind == LockKind::kFirm || held.kind == LockKind::kFirm) return;
    ASSERT_LT(meet_lock(request, exclusive, held, is_old), LockVerdict::kWait);
  });
}

TEST_F(LockTableTest, OwnLocksDoNotBlockATransaction) {
  EXPECT_TRUE(lock(lock_request(10, "a", "c")));
  EXPECT_TRUE(lock(lock_request(10, "b", "d", /*exclusive=*/false)));
  EXPECT_EQ(table_.explicit_locks(), 2u);
  EXPECT_TRUE(may_write(lock_request(10, "a", "d")));
}

TEST_F(LockTableTest, ASharedLockBecomesExclusiveOnceOthersAreGone) {
  const LockRequest other = lock_request(5, "a", "b", false),
                    mine = lock_request(10, "a", "b", false);
  EXPECT_TRUE(lock(other));
  EXPECT_TRUE(lock(mine));
  EXPECT_FALSE(lock(lock_request(10, "a", "b")));
  table_.release(other.terms.owner);
  EXPECT_TRUE(lock(lock_request(10, "a", "b")));
  EXPECT_TRUE(lock(mine)) << "it asks again for the lock that it has";
  EXPECT_FALSE(lock(lock_request(20, "a", "b", false))) << "which is exclusive by now";
}

TEST_F(LockTableTest, OlderOnesTakeLocksFromYoungerOnes) {
  EXPECT_TRUE(lock(lock_request(20, "a", "b")));
  EXPECT_TRUE(lock(lock_request(20, "x", "y")));
  EXPECT_TRUE(lock(lock_request(10, "a", "b")));
  EXPECT_FALSE(lock(lock_request(20, "a", "b")));
  EXPECT_FALSE(lock(lock_request(30, "x", "y"))) << "its other locks stay";
}

TEST_F(LockTableTest, NothingIsTakenWhenAnythingStays) {
  EXPECT_TRUE(lock(lock_request(10, "a", "b")));
  EXPECT_TRUE(lock(lock_request(30, "b", "c")));
  EXPECT_FALSE(lock(lock_request(20, "a", "c")));
  EXPECT_FALSE(lock(lock_request(40, "b", "c"))) << "the younger one holds it still";
}

TEST_F(LockTableTest, PlainWritesPreemptNothingAndHoldNothing) {
  EXPECT_TRUE(may_write(plain_write("a", "b")));
  EXPECT_TRUE(table_.empty());
  EXPECT_TRUE(lock(lock_request(10, "a", "b", /*exclusive=*/false)));
  EXPECT_FALSE(may_write(plain_write("a", "b"))) << "whoever shares it has read there";
  EXPECT_TRUE(may_write(plain_write("b", "c")));
  EXPECT_TRUE(may_write(lock_request(5, "a", "b"))) << "an older transaction commits";
  EXPECT_TRUE(table_.empty());
}

TEST_F(LockTableTest, FirmLocksNeitherPreemptNorArePreempted) {
  EXPECT_TRUE(lock(firm(lock_request(30, "a", "b"))));
  EXPECT_FALSE(lock(lock_request(10, "a", "b")));
  EXPECT_FALSE(may_write(lock_request(10, "a", "b")));
  EXPECT_TRUE(lock(lock_request(40, "x", "y")));
  EXPECT_FALSE(lock(firm(lock_request(20, "x", "y"))));
  table_.release(lock_request(30, "", "").terms.owner);
  EXPECT_TRUE(lock(lock_request(10, "a", "b")));
}

TEST_F(LockTableTest, GrantsFreeLocksToTheOldestWaiterFirst) {
  EXPECT_TRUE(lock(lock_request(10, "a", "b")));
  wait(1, lock_request(40, "a", "b"));
  wait(2, lock_request(20, "a", "b"));
  wait(3, lock_request(30, "a", "b"));
  wait(4, plain_write("a", "b"));
  EXPECT_EQ(resolve(), Numbers());
  table_.release(lock_request(10, "", "").terms.owner);
  EXPECT_EQ(resolve(), Numbers{2});
  table_.drop(3);
  table_.release(lock_request(20, "", "").terms.owner);
  EXPECT_EQ(resolve(), Numbers{1});
  table_.release(lock_request(40, "", "").terms.owner);
  EXPECT_EQ(resolve(), Numbers{4});
  EXPECT_TRUE(table_.empty());
}

TEST_F(LockTableTest, SharedOnesAreGrantedTogether) {
  EXPECT_TRUE(lock(lock_request(10, "a", "b")));
  wait(1, lock_request(40, "a", "b", false));
  wait(2, lock_request(20, "a", "b", false));
  wait(3, lock_request(50, "a", "b"));
  wait(4, lock_request(60, "a", "b", false));
  table_.release(lock_request(10, "", "").terms.owner);
  EXPECT_EQ(resolve(), (Numbers{2, 1})) << "the last one stays behind the exclusive waiter";
}

TEST_F(LockTableTest, LocksEndWithTheirTimeUnlessTheyAreRenewed) {
  EXPECT_EQ(table_.next_expiry(), Time::max());
  LockRequest short_one = lock_request(10, "a", "b"), long_one = lock_request(20, "x", "y");
  short_one.terms.lasts = 2_s;
  long_one.terms.lasts = 9_s;
  EXPECT_TRUE(lock(short_one));
  EXPECT_TRUE(lock(long_one));
  EXPECT_EQ(table_.next_expiry(), kNow + 2_s);
  EXPECT_FALSE(may_write(plain_write("a", "b"), 1999_ms));
  table_.renew(short_one.terms.owner, kNow + 1_s);
  EXPECT_FALSE(may_write(plain_write("a", "b"), 2_s));
  EXPECT_EQ(table_.next_expiry(), kNow + 3_s);
  EXPECT_TRUE(may_write(plain_write("a", "b"), 3_s));
  EXPECT_EQ(table_.next_expiry(), kNow + 9_s);
  wait(1, lock_request(30, "x", "y"));
  EXPECT_EQ(resolve(8_s), Numbers());
  EXPECT_EQ(resolve(9_s), Numbers{1});
}

// A session of another protocol asks for so long and no longer, whatever else it does.
TEST_F(LockTableTest, FirmLocksEndWhenTheyWereToEnd) {
  LockRequest wanted = firm(lock_request(10, "a", "b"));
  wanted.terms.lasts = 2_s;
  EXPECT_TRUE(lock(wanted));
  table_.renew(wanted.terms.owner, kNow + 1_s);
  EXPECT_TRUE(may_write(plain_write("a", "b"), 2_s));
}

// --- nobody waits in a circle ---

// Transactions that take their locks one by one in any order, and write when they have them all.
class Crowd {
 public:
  Crowd() {
    const uint64_t count = *rc::gen::inRange<uint64_t>(2, 7);
    for (uint64_t age = 1; age <= count; ++age) {
      Member member;
      for (int i = *rc::gen::inRange(1, 5); i > 0; --i) {
        const char from = *rc::gen::inRange('a', 'f');
        const char to = static_cast<char>(from + *rc::gen::inRange(1, 4));
        member.requests.push_back(lock_request(age, std::string(1, from), std::string(1, to),
                                               *rc::gen::inRange(0, 3) > 0));
      }
      members_.push_back(std::move(member));
    }
  }

  // One of those that do not wait goes on. False: all have ended.
  bool step() {
    std::vector<size_t> free;
    bool all_ended = true;
    for (size_t i = 0; i < members_.size(); ++i) {
      all_ended = all_ended && members_[i].ended;
      if (!members_[i].ended && !members_[i].waits) free.push_back(i);
    }
    if (all_ended) return false;
    RC_ASSERT(!free.empty());
    go_on(*rc::gen::elementOf(free));
    return true;
  }

  void check() const {
    const Member* oldest = nullptr;
    for (const Member& member : members_)
      if (!member.ended && (!oldest || member.age() < oldest->age())) oldest = &member;
    if (!oldest) return;
    RC_ASSERT(!oldest->waits);
    // It has been the oldest all the time: nobody has taken anything from it.
    if (oldest->age() != Timestamp(1)) return;
    for (size_t i = 0; i < oldest->next; ++i) {
      const LockRange& held = oldest->requests[i].ranges[0];
      RC_ASSERT(!table_.check(plain_write(held.from, held.to), kNow).is_granted());
    }
  }

 private:
  struct Member {
    std::vector<LockRequest> requests;
    size_t next = 0;
    bool waits = false, ended = false;
    Timestamp age() const { return requests[0].terms.age; }
  };

  void go_on(size_t place) {
    Member& member = members_[place];
    const bool locks = member.next < member.requests.size();
    const LockRequest wanted = locks ? member.requests[member.next] : as_write(member.requests[0]);
    if (const auto decision = table_.lock(wanted, kNow); decision.is_granted()) {
      advance(member);
    } else {
      member.waits = true;
      table_.wait(place, wanted, decision, kNow);
    }
    for (std::vector<uint64_t> granted = granted_in(table_.resolve(kNow)); !granted.empty();
         granted = granted_in(table_.resolve(kNow)))
      for (const uint64_t number : granted) {
        RC_ASSERT(std::exchange(members_[number].waits, false));
        advance(members_[number]);
      }
  }
  void advance(Member& member) {
    if (member.next < member.requests.size()) {
      ++member.next;
      return;
    }
    member.ended = true;
    table_.release(member.requests[0].terms.owner);
  }

  std::vector<Member> members_;
  LockTable table_;
};

TEST(LockTableModel, NeverDeadlocks) {
  ASSERT_TRUE(rc::check([] {
    Crowd crowd;
    int steps = 0;
    while (crowd.step()) {
      crowd.check();
      RC_ASSERT(++steps < 1000);
    }
  }));
}

}  // namespace
}  // namespace kahuna::node
