#include "runtime/memory_budget.h"

#include <gtest/gtest.h>

#include <vector>

#include "runtime/memory_refusals.h"
#include "runtime/random.h"
#include "runtime/reason.h"

namespace kahuna {
namespace {

struct Budget : ::testing::Test {
  using Kind = MemoryAccount::Kind;
  static constexpr size_t kMiB = size_t{1} << 20;

  MemoryCharge open(Kind kind = Kind::kSignedIn) const {
    return MemoryCharge(make_counted<MemoryAccount>(budget, kind));
  }
  // New clients take that size each until one is refused.
  void fill(size_t size, Kind kind = Kind::kSignedIn) {
    do holders.push_back(open(kind));
    while (holders.back().take(size));
  }
  static ErrorCode code_of(const Result<>& result) {
    return result ? ErrorCode::kOk : result.error().code;
  }

  CountedPtr<MemoryBudget> budget = make_counted<MemoryBudget>(512 * kMiB);
  std::vector<MemoryCharge> holders;
};

TEST_F(Budget, LargeHoldersLeaveRoomForSmallerOnes) {
  fill(20 * kMiB);
  EXPECT_TRUE(open().take(16 * kMiB));
  fill(2 * kMiB);
  EXPECT_TRUE(open().take(kMiB));
  fill(kMiB / 8);
  EXPECT_EQ(code_of(open().take(kMiB / 8)), ErrorCode::kOverloaded);
  EXPECT_TRUE(open().take(MemoryBudget::kGuaranteedBytes));
  EXPECT_FALSE(open(Kind::kSession).take(MemoryBudget::kGuaranteedBytes));
  EXPECT_TRUE(open().hold(kMiB)) << "a reply to admitted work";
  EXPECT_LE(budget->used(), budget->capacity());
}

TEST_F(Budget, LargeHoldersGetLessNearTheLimitOfTheProcess) {
  budget->set_near_limit(true);
  EXPECT_TRUE(open().take(300 * kMiB)) << "a single request keeps its limit";
  fill(20 * kMiB);
  EXPECT_LE(budget->used(), (budget->capacity() / 3) + (20 * kMiB));
  EXPECT_EQ(code_of(open().take(20 * kMiB)), ErrorCode::kOverloaded);
  EXPECT_TRUE(open().take(16 * kMiB));
  EXPECT_TRUE(open().hold(20 * kMiB)) << "a reply to admitted work";
  budget->set_near_limit(false);
  EXPECT_TRUE(open().take(20 * kMiB));
}

TEST_F(Budget, ARequestThatCanNeverFitIsTooLarge) {
  MemoryCharge charge = open();
  Result<> taken;
  while (taken) taken = charge.take(kMiB);
  EXPECT_EQ(charge.bytes(), budget->request_bytes_max());
  EXPECT_EQ(code_of(taken), ErrorCode::kTooLarge);
  EXPECT_TRUE(is_beyond_memory_budget(taken.error()));
}

TEST_F(Budget, ABufferThatGrowsBeyondTheBudgetIsTooLarge) {
  MemoryCharge buffer = open();
  Result<> held;
  while (held) held = buffer.hold(buffer.bytes() + kMiB);
  EXPECT_EQ(held.error().reason, Reason::kNeverFits);
}

TEST_F(Budget, ARequestWithSeveralChargesIsTooLargeByTheirSum) {
  MemoryCharge first = open(), second = open();
  ASSERT_TRUE(first.take(200 * kMiB));
  const Result<> taken = second.take(200 * kMiB);
  ASSERT_EQ(taken.error().reason, Reason::kNoMemory);
  const auto reason_for = [&](size_t bytes) {
    return refusal_for_request(taken.error(), second.account(), bytes).reason;
  };
  EXPECT_EQ(reason_for(400 * kMiB), Reason::kNeverFits);
  EXPECT_EQ(reason_for(200 * kMiB), Reason::kNoMemory) << "the first charge is another client's";
}

TEST_F(Budget, ClientsHaveASmallShareUntilTheySignIn) {
  MemoryCharge charge = open(Kind::kBeforeSignIn);
  EXPECT_TRUE(charge.take(8 * kMiB));
  EXPECT_EQ(code_of(charge.take(1)), ErrorCode::kUnauthenticated);
  charge.account()->pending_sign_ins = 1;
  EXPECT_EQ(code_of(charge.take(1)), ErrorCode::kOverloaded);
  fill(kMiB, Kind::kBeforeSignIn);
  EXPECT_EQ(budget->used(), 64 * kMiB);
  charge.account()->sign_in();
  EXPECT_TRUE(charge.take(100 * kMiB));
  EXPECT_TRUE(open(Kind::kBeforeSignIn).take(8 * kMiB)) << "the share that it has left";
}

TEST_F(Budget, TheCountIsTheSumOfTheCharges) {
  RandomStream random(1, "charges");
  holders.resize(20);
  for (int step = 0; step < 10'000; ++step) {
    MemoryCharge& charge = holders[random.below(holders.size())];
    const size_t size = random.below(size_t{1} << random.below(29));
    const uint64_t dice = random.below(4);
    if (dice == 0 || !charge.account()) charge = open(static_cast<Kind>(random.below(3)));
    if (dice == 1) (void)charge.take(size);
    if (dice == 2) (void)charge.hold(size);
    if (dice == 3) charge.account()->sign_in();
    size_t sum = 0;
    for (const MemoryCharge& each : holders) sum += each.bytes();
    ASSERT_EQ(budget->used(), sum);
    ASSERT_LE(sum, budget->capacity());
  }
  holders.clear();
  EXPECT_EQ(budget->used(), 0u);
}

}  // namespace
}  // namespace kahuna
