#include "kahuna/node/transactions/losses.h"

#include <gtest/gtest.h>

#include <utility>

namespace kahuna::node::losses_test {
namespace {

// Each letter is a key.
class LossesTest : public testing::Test {
 protected:
  void lose(uint64_t age, uint64_t client, std::string_view keys) {
    Loss loss{.client = client, .age = Timestamp(age)};
    std::vector<std::string> names;
    for (const char key : keys) loss.restart.claims[{names.emplace_back(1, key), {}}] = {};
    losses_.add(std::move(names), std::move(loss), now_);
  }
  // Its age and its keys, such as "7 ak".
  std::string take(std::string_view key, uint64_t reader) {
    const std::optional<Loss> loss = losses_.take(key, reader, now_);
    if (!loss) return "none";
    std::string text = std::to_string(loss->age.value()) + " ";
    for (const auto& [range, claim] : loss->restart.claims) text += range.first;
    return text;
  }

  Losses losses_;
  Time now_ = Time::from_nanos(1);
};

TEST_F(LossesTest, ANamedReaderTakesOnlyItsOwnLossAndOnlyOnce) {
  lose(7, 1, "ak");
  lose(8, 2, "kz");
  EXPECT_EQ(take("k", 3), "none");
  EXPECT_EQ(take("k", 2), "8 kz");
  EXPECT_EQ(take("z", 2), "none");
  EXPECT_EQ(take("z", 0), "none");
  EXPECT_EQ(take("a", 1), "7 ak");
}

TEST_F(LossesTest, AnUnknownReaderTakesTheFirstLossWithTheKeysOfTheOthers) {
  lose(7, 1, "ak");
  lose(8, 2, "kz");
  EXPECT_EQ(take("k", 0), "7 akz");
  EXPECT_EQ(take("k", 0), "8 akz");
  EXPECT_EQ(take("k", 0), "none");
}

TEST_F(LossesTest, AnUnknownReaderLeavesTheLoserItsTurnButNotItsAge) {
  lose(7, 1, "k");
  EXPECT_EQ(take("k", 0), "7 k");
  EXPECT_EQ(take("k", 1), "0 k");
}

TEST_F(LossesTest, AClientsLossesAreForgottenAtAllTheirKeys) {
  lose(9, 1, "ak");
  lose(7, 1, "kz");
  lose(8, 2, "k");
  EXPECT_EQ(losses_.forget("k", 1, now_), Timestamp(7));
  EXPECT_EQ(take("a", 1), "none");
  EXPECT_EQ(take("z", 1), "none");
  EXPECT_EQ(take("k", 2), "8 k");
}

TEST_F(LossesTest, ALossExpires) {
  lose(7, 1, "k");
  EXPECT_NE(losses_.newest("k", now_), nullptr);
  now_ = now_ + Losses::kRemembered;
  EXPECT_EQ(losses_.newest("k", now_), nullptr);
  EXPECT_EQ(take("k", 1), "none");
}

TEST_F(LossesTest, TheOldestLossesGiveWay) {
  for (uint64_t client = 1; client <= Losses::kAtOneKeyMax + 1; ++client) lose(client, client, "k");
  EXPECT_EQ(take("k", 1), "none");
  EXPECT_EQ(take("k", 2), "2 k");
  losses_.add({std::string(Losses::kBytesMax, 'x')}, {}, now_);
  EXPECT_EQ(take("k", 3), "none");
}

}  // namespace
}  // namespace kahuna::node::losses_test
