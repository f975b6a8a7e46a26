// The ephemeral store of a partition in a bounded memory, and how the next leader takes it over.
#include "kahuna/node/ephemeral/ephemeral.h"

#include <gtest/gtest.h>

#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/locks_generated.h"
#include "tests/node/manual_host.h"
#include "tests/partition/replica.h"

namespace kahuna::node {
namespace {

class EphemeralTest : public testing::Test {
 protected:
  void begin(size_t bytes_max, uint64_t losses = 0, const std::vector<std::string>& parts = {}) {
    store_.reset();
    memory_ = std::make_unique<EphemeralMemory>(bytes_max);
    store_ = std::make_unique<Ephemeral>(
        host_.host(), *memory_, partition::whole_space(), kCurrentSemanticLevel, losses, parts,
        [this] { return LogTime(static_cast<uint64_t>(host_.now().nanos() / 1'000'000) + 1); },
        [this](const std::string& lock) { ended_.push_back(lock); });
  }
  Result<ReadAnswer> ask(partition::Command command) {
    command.operation = {.client = 7, .sequence = ++sequence_};
    return store_->serve({.ephemeral = true, .command = std::move(command)});
  }
  int64_t put(const std::string& key, const std::string& value) {
    const auto answer = ask(partition::set_command(key, value, 0));
    return answer ? answer->reply->revision.value() : -2;
  }
  bool lock(const std::string& name, uint64_t ttl_ms) {
    const std::string body = make_body([&](auto& builder) {
      const auto owner = builder.CreateVector(reinterpret_cast<const uint8_t*>("me"), 2);
      return locks::CreateAcquire(builder, owner, ttl_ms);
    });
    const auto answer = ask({.kind = partition::kLock,
                             .key = std::string(partition::kLockPrefix) + name,
                             .body = body});
    return answer && answer->reply->outcome == partition::Outcome::kDone;
  }
  std::optional<std::string> get(const std::string& key) {
    const auto answer = store_->serve(
        {.query = {.kind = partition::CommandKind::kGet, .key = key}, .ephemeral = true});
    EXPECT_TRUE(answer.has_value());
    return answer && answer->record ? std::optional(answer->record->value) : std::nullopt;
  }

  // Writes and deletes so many keys, and waits until their tombstones are gone.
  void use_and_forget(const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) {
      ASSERT_GE(put(prefix + std::to_string(i), "v"), 0);
      ASSERT_TRUE(ask(partition::delete_command(prefix + std::to_string(i), 0)));
    }
    host_.advance(Duration::seconds(61));
  }

  node_test::ManualHost host_;
  std::unique_ptr<EphemeralMemory> memory_;
  std::unique_ptr<Ephemeral> store_;
  std::vector<std::string> ended_;
  uint64_t sequence_ = 0;
};

TEST_F(EphemeralTest, ServesLocksAndKeysAheadOfAMassExpiry) {
  begin(size_t{64} << 20);
  const std::string body = make_body([](auto& builder) { return keys::CreatePut(builder, 100); });
  const std::string value(10'000, 'v');
  for (int i = 1000; i < 4000; ++i)
    ASSERT_TRUE(ask(
        {.kind = partition::kPut, .key = "b/" + std::to_string(i), .value = value, .body = body}));
  ASSERT_TRUE(lock("later", 101));
  const size_t full = memory_->bytes();
  host_.advance(Duration::millis(103));
  EXPECT_EQ(ended_.size(), 1U);
  EXPECT_FALSE(get("b/3999"));
  EXPECT_GT(memory_->bytes(), full / 2);
  host_.advance(Duration::millis(100));
  EXPECT_LT(memory_->bytes(), full / 10);
}

TEST_F(EphemeralTest, EvictsTheLeastRecentlyUsed) {
  begin(size_t{1} << 20);
  ASSERT_EQ(put("used", "v"), 0);
  ASSERT_TRUE(lock("held", 1'000'000));
  for (int i = 0; i < 5'000; ++i) {
    ASSERT_GE(put("k" + std::to_string(i), std::string(1'000, 'x')), 0);
    if (i % 100 == 0) ASSERT_TRUE(get("used").has_value()) << i;
  }
  EXPECT_LE(memory_->bytes(), size_t{2} << 20);
  EXPECT_GT(memory_->dropped(), 1'000u);
  EXPECT_FALSE(get("k0").has_value());
  EXPECT_TRUE(get("k4999").has_value());
  EXPECT_GT(put("k0", "v"), 0) << "its revisions went back";
  store_->drop({partition::position_of(std::string(partition::kLockPrefix) + "held")});
  EXPECT_TRUE(lock("held", 1)) << "its owner holds it still";
}

TEST_F(EphemeralTest, RefusesNewEntriesWhenOnlyHeldLocksAreLeft) {
  begin(100'000);
  int locks = 0;
  while (locks < 10'000 && lock("l" + std::to_string(locks), 1'000'000)) ++locks;
  EXPECT_GT(locks, 50);
  EXPECT_LT(locks, 1'000);
  EXPECT_EQ(put("k", "v"), -2);
  host_.advance(Duration::seconds(1'001));
  EXPECT_EQ(ended_.size(), static_cast<size_t>(locks));
  EXPECT_GE(put("k", "v"), 0);
}

TEST_F(EphemeralTest, GoesOnAtTheNextLeader) {
  begin(size_t{1} << 20, 2);
  EXPECT_EQ(put("k", "1"), int64_t{2} << 32);
  EXPECT_EQ(put("k", "2"), (int64_t{2} << 32) + 1);
  ASSERT_TRUE(lock("job", 5'000));
  for (int i = 0; i < 100; ++i) put("more" + std::to_string(i), "v");
  const std::vector<std::string> parts = store_->hand_over(1'000);
  EXPECT_GT(parts.size(), 5u);
  begin(size_t{1} << 20, 2, parts);
  EXPECT_EQ(get("k"), "2");
  EXPECT_EQ(get("more99"), "v");
  EXPECT_EQ(put("k", "3"), (int64_t{2} << 32) + 2);
  host_.advance(Duration::seconds(6));
  EXPECT_EQ(ended_, std::vector<std::string>{std::string(partition::kLockPrefix) + "job"});
}

TEST_F(EphemeralTest, ANewNameBeginsAtZeroAndAForgottenOneGoesOn) {
  begin(size_t{1} << 20);
  use_and_forget("old", 1'000);
  ASSERT_TRUE(store_->empty());
  EXPECT_EQ(put("new", "v"), 0);
  EXPECT_EQ(put("old7", "v"), 2);
  begin(size_t{1} << 20, 0, store_->hand_over(1'000));
  EXPECT_EQ(put("newer", "v"), 0);
  EXPECT_EQ(put("old8", "v"), 2);
  store_.reset();
  EXPECT_EQ(memory_->bytes(), 0u);
}

TEST_F(EphemeralTest, ForgottenNamesGiveWayToLiveKeys) {
  constexpr size_t kBytes = 200'000;
  begin(kBytes);
  ASSERT_EQ(put("live", "v"), 0);
  for (int round = 0; round < 60; ++round) {
    use_and_forget("old" + std::to_string(round) + "-", 100);
    ASSERT_LE(memory_->bytes(), kBytes);
  }
  EXPECT_EQ(memory_->dropped(), 0u);
  EXPECT_EQ(get("live"), "v");
  EXPECT_GE(put("old0-0", "v"), 2);
  begin(kBytes, 0, store_->hand_over(1'000));
  EXPECT_GE(put("old0-1", "v"), 2);
}

// Below level 6 the parts are those of ec29909, which has no table of names.
TEST_F(EphemeralTest, NoNameGoesBackAfterPartsOfTheEarlierFormat) {
  begin(size_t{1} << 20);
  ASSERT_EQ(put("kept", "v"), 0);
  begin(size_t{1} << 20, 0, store_->hand_over(1'000, SemanticLevel(5)));
  use_and_forget("old", 10);
  EXPECT_EQ(put("new", "v"), 0) << "nothing was forgotten before the hand-over";
  begin(size_t{1} << 20, 0, store_->hand_over(1'000, SemanticLevel(5)));
  EXPECT_GE(put("old1", "v"), 2);
}

}  // namespace
}  // namespace kahuna::node
