// The ephemeral store of a partition in a bounded memory, and how the next leader takes it over.
#include "kahuna/node/ephemeral/ephemeral.h"

#include <gtest/gtest.h>

#include <map>

#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/indexes/head_pool.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/locks_generated.h"
#include "schemas/wire_generated.h"
#include "tests/node/ephemeral_parts.h"
#include "tests/node/manual_host.h"
#include "tests/partition/replica.h"
#include "tests/partition/txn_commands.h"

namespace kahuna::node {
namespace {

using node_test::parts_of;

class EphemeralTest : public testing::Test {
 protected:
  void begin(size_t bytes_max, uint64_t losses = 0, const std::vector<std::string>& parts = {}) {
    store_.reset();
    memory_ = std::make_unique<EphemeralMemory>(bytes_max);
    store_ = open(losses, parts);
  }
  std::unique_ptr<Ephemeral> open(uint64_t losses = 0, const std::vector<std::string>& parts = {}) {
    auto store = std::make_unique<Ephemeral>(
        host_.host(), *memory_, partition::whole_space(), kCurrentSemanticLevel, losses,
        /*downtime_ms=*/0, node_test::reader_of(parts),
        [this] { return LogTime(static_cast<uint64_t>(host_.now().nanos() / 1'000'000) + 1); },
        [this](const std::string& lock) { ended_.push_back(lock); });
    for (load_steps_ = 1; !store->load();) ++load_steps_;
    return store;
  }
  Result<ReadAnswer> ask(partition::Command command) {
    command.operation = {.client = 7, .sequence = ++sequence_, .birth = birth_};
    return store_->serve({.ephemeral = true, .command = std::move(command)});
  }
  // Repeats the request of that number.
  partition::Reply retry(uint64_t sequence, const std::string& key) {
    partition::Command command = partition::set_command(key, "again", 0);
    command.operation = {.client = 7, .sequence = sequence};
    return *store_->serve({.ephemeral = true, .command = std::move(command)})->reply;
  }
  int64_t put(const std::string& key, const std::string& value) {
    const auto answer = ask(partition::set_command(key, value, 0));
    return answer ? answer->reply->revision.value() : -2;
  }
  bool lock(const std::string& name, uint64_t ttl_ms, std::string_view by = "me") {
    const std::string body = make_body([&](auto& builder) {
      const auto owner =
          builder.CreateVector(reinterpret_cast<const uint8_t*>(by.data()), by.size());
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
  Watermark birth_;
  size_t load_steps_ = 0;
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
  EXPECT_FALSE(lock("held", 1, "another"));
}

TEST_F(EphemeralTest, RefusesNewEntriesWhenOnlyHeldLocksAreLeft) {
  begin(100'000);
  int locks = 0;
  while (locks < 10'000 && lock("l" + std::to_string(locks), 1'000'000)) ++locks;
  EXPECT_GT(locks, 50);
  EXPECT_LT(locks, 1'000);
  const auto refused = ask(partition::set_command("k", "v", 0));
  ASSERT_FALSE(refused);
  EXPECT_EQ(may_retry(refused.error().code), Retry::kNever);
  EXPECT_EQ(refused.error().reason, Reason::kQuota);
  EXPECT_TRUE(lock("l0", 1)) << "its holder gets it again";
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
  const std::vector<std::string> parts = parts_of(*store_);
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
  begin(size_t{1} << 20, 0, parts_of(*store_));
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
  begin(kBytes, 0, parts_of(*store_));
  EXPECT_GE(put("old0-1", "v"), 2);
}

TEST_F(EphemeralTest, EvictsOnlyWhatExceedsTheLimitAndTheOldestOfAllStoresFirst) {
  begin(1'000'000);
  std::unique_ptr<Ephemeral> other = open();
  const std::string value(90'000, 'v');
  for (int i = 0; i < 40; ++i) {
    put("k" + std::to_string(i), value);
    ASSERT_EQ(put("counter", "v"), i / 2) << i;
    std::swap(store_, other);
  }
  for (int i = 0; i < 40; ++i) {
    EXPECT_EQ(get("k" + std::to_string(i)).has_value(), i >= 29) << i;
    std::swap(store_, other);
  }
}

TEST_F(EphemeralTest, AWriteDoesNotEvictItsOwnKey) {
  begin(100'000);
  put("oldest", "v");
  put("large", std::string(100'000, 'v'));
  ASSERT_TRUE(ask(partition::set_command("oldest", "w", 0)));
  EXPECT_EQ(store_->serve({.query = {.kind = partition::CommandKind::kGet, .key = "oldest"}})
                ->record->created.revision,
            Revision(0));
}

TEST_F(EphemeralTest, CountsTheOlderRevisionsThatItStores) {
  begin(size_t{64} << 20);
  const std::string large(100'000, 'v');
  put("k", large);
  put("k", "small");
  EXPECT_GT(memory_->bytes(), large.size());
  for (int i = 0; i < 3; ++i) put("k", "small");
  EXPECT_LT(memory_->bytes(), 2'000U);
  for (int i = 0; i < 20; ++i) put("k", large);
  EXPECT_GT(memory_->bytes(), 4 * large.size());
  EXPECT_LT(memory_->bytes(), 5 * large.size());
}

// Large values leave the cache, so the history reads the engine's rows.
TEST_F(EphemeralTest, ReadsTheHistoryOfSavedRevisions) {
  begin(size_t{64} << 20);
  for (int i = 0; i < 20; ++i) put("k", std::string(100'000, 'v'));
  constexpr auto kHistory = partition::CommandKind(wire::RequestKind::History);
  const std::string body = make_body([](auto& builder) { return keys::CreateHistory(builder); });
  const auto answer =
      store_->serve({.query = {.kind = kHistory, .key = "k", .body = body}, .ephemeral = true});
  ASSERT_TRUE(answer.has_value());
  const auto history = Body<keys::Versions>::read(answer->body);
  ASSERT_TRUE(history.has_value());
  EXPECT_EQ((*history)->versions()->size(), 4U);
  EXPECT_EQ((*history)->versions()->Get(0)->revision(), 19);
}

TEST_F(EphemeralTest, SavesLargeValuesSoon) {
  // Only unsaved values stay in so small a pool.
  const auto heads =
      std::make_shared<partition::HeadPool>(partition::HeadPool::Limits{.entries = 1});
  memory_ = std::make_unique<EphemeralMemory>(size_t{64} << 20, heads);
  store_ = open();
  for (int i = 0; i < 100; ++i) {
    put("k" + std::to_string(i), std::string(100'000, 'v'));
    ASSERT_LT(heads->bytes(), size_t{2} << 20) << i;
  }
}

TEST_F(EphemeralTest, TheLocksComeFirstAndAreUsableAlone) {
  begin(size_t{1} << 20);
  for (int i = 0; i < 50; ++i) put("k" + std::to_string(i % 10), std::string(100, 'v'));
  for (int i = 0; i < 30; ++i) ASSERT_TRUE(lock("l" + std::to_string(i), 5'000));
  const std::vector<PartsWriter::Part> all = node_test::write_parts(*store_, {.part_bytes = 1'000});
  std::vector<std::string> prefix;
  size_t usable = 0;
  for (const PartsWriter::Part& part : all) {
    prefix.push_back(part.bytes);
    if (!part.is_usable) {
      ASSERT_EQ(usable, 0U);
      continue;
    }
    ++usable;
    const bool is_whole = prefix.size() == all.size();
    ASSERT_EQ(node_test::reader_of(prefix)->is_whole(), is_whole);
    begin(size_t{1} << 20, 0, prefix);
    EXPECT_EQ(store_->held_locks(), 30U);
    EXPECT_EQ(get("k9").has_value(), is_whole);
    const partition::Reply again = retry(1, "k0");
    EXPECT_TRUE(is_whole ? again.replayed : again.outcome == partition::Outcome::kTooOld);
    birth_ = Watermark(1'000);
    EXPECT_EQ(put("k0", "v"), 5);
    EXPECT_FALSE(lock("l29", 1, "another"));
  }
  EXPECT_GT(usable, 5U);
  host_.advance(Duration::seconds(6));
  EXPECT_EQ(ended_.size(), 30U);
}

TEST_F(EphemeralTest, PassesOnTheNewestValuesBeforeOlderRevisionsAndOlderKeys) {
  begin(size_t{8} << 20);
  for (int i = 0; i < 80; ++i) put("k" + std::to_string(i % 20), std::string(10'000, 'v'));
  ASSERT_TRUE(get("k0"));
  const auto parts = parts_of(*store_, {.part_bytes = 1'000, .key_bytes = 105'000});
  EXPECT_LT(parts.size(), 115U);
  store_->resume();
  EXPECT_EQ(put("k1", "v"), 4) << "the former leader has lost nothing";
  begin(size_t{8} << 20, 0, parts);
  for (int i = 0; i < 20; ++i)
    EXPECT_EQ(get("k" + std::to_string(i)).has_value(), i == 0 || i > 10) << i;
  EXPECT_EQ(put("k1", "v"), 4);
  EXPECT_EQ(put("new", "v"), 0);
}

TEST_F(EphemeralTest, PassesOnTheNewestRepliesAndRefusesTheRetriesOfOthers) {
  begin(size_t{8} << 20);
  for (int i = 0; i < 10'000; ++i) put("k", "v");
  EXPECT_GT(store_->reply_bytes(), 1'000'000U);
  const auto parts = parts_of(*store_, {.part_bytes = 1'000, .reply_bytes = 250'000});
  EXPECT_LT(parts.size(), 255U);
  begin(size_t{8} << 20, 0, parts);
  EXPECT_TRUE(retry(7'000, "k").replayed);
  EXPECT_EQ(retry(1'000, "k").outcome, partition::Outcome::kTooOld);
  EXPECT_EQ(get("k"), "v");
}

TEST_F(EphemeralTest, RefusesALateCopyOfAWriteFromBeforeALoss) {
  begin(size_t{8} << 20, /*losses=*/1);
  store_->refuse_earlier_operations(Watermark(40));
  const partition::Reply refusal = retry(1, "k");
  EXPECT_EQ(refusal.outcome, partition::Outcome::kTooOld);
  EXPECT_EQ(refusal.body, "store-lost");
  birth_ = refusal.stamp;
  EXPECT_GE(put("k", "new"), 0);
  begin(size_t{8} << 20, 1, parts_of(*store_, {}));
  EXPECT_EQ(retry(9, "k").body, "store-lost") << "the next leader knows the cause too";
  EXPECT_EQ(get("k"), "new");
}

TEST_F(EphemeralTest, NamesTheLossToAPlanThatAsksForItsReceipt) {
  begin(size_t{8} << 20, /*losses=*/1);
  store_->refuse_earlier_operations(Watermark(40));
  const auto show = [this](Watermark birth) {
    const txn::Id id(7, 1, birth.value());
    const std::string body =
        make_body([&](auto& builder) { return txn::CreateShow(builder, &id); });
    return store_->serve(
        {.query = {.kind = partition::kTxnShow, .key = "k", .body = body}, .ephemeral = true});
  };
  const auto refusal = show(Watermark(40));
  ASSERT_TRUE(refusal && refusal->reply);
  EXPECT_EQ(refusal->reply->body, "store-lost");
  const auto shown = show(refusal->reply->stamp);
  ASSERT_TRUE(shown && !shown->reply);
  EXPECT_FALSE(Body<txn::Shown>::read(shown->body).value()->is_too_old());
}

// A script or a session reports the revision that it has read, plus one.
TEST_F(EphemeralTest, ATransactionCountsOnFromTheRevisionsOfALostStore) {
  begin(size_t{8} << 20, /*losses=*/1);
  const auto read = store_->serve({.query = partition::local_query("k", {}), .ephemeral = true});
  ASSERT_TRUE(read && !read->record);
  EXPECT_GT(read->revision.value(), 0);
  EXPECT_EQ(put("k", "v"), read->revision.value() + 1);
}

TEST_F(EphemeralTest, LoadsAndFreesInSteps) {
  begin(size_t{64} << 20);
  for (int i = 0; i < 10'000; ++i) put("k" + std::to_string(i), "v");
  begin(size_t{64} << 20, 0, parts_of(*store_));
  EXPECT_GT(load_steps_, 15U);
  EXPECT_EQ(get("k0"), "v");
  EXPECT_FALSE(store_->free_some());
  EXPECT_EQ(memory_->bytes(), 0U);
  while (!store_->free_some()) continue;
}

TEST_F(EphemeralTest, MayEvictWhileItIsEncoded) {
  begin(100'000);
  std::unique_ptr<Ephemeral> leaving = open();
  std::swap(store_, leaving);
  for (int i = 0; i < 60; ++i) put("k" + std::to_string(i), std::string(1'000, 'v'));
  std::swap(store_, leaving);
  std::vector<std::string> parts;
  for (PartsWriter writer = leaving->hand_over({.part_bytes = 1'000}); !writer.is_done();) {
    if (auto part = writer.next()) parts.push_back(part->bytes);
    put("other" + std::to_string(parts.size()), std::string(5'000, 'v'));
  }
  leaving.reset();
  begin(100'000, 0, parts);
  EXPECT_TRUE(get("k59"));
  EXPECT_FALSE(get("k0"));
  EXPECT_GE(put("k0", "v"), 1);
}

// Release 0.5.0 sends its rows in their order, with its derived rows and one table of names at most.
TEST_F(EphemeralTest, OpensThePartsOfTheEarlierOrder) {
  begin(size_t{1} << 20);
  use_and_forget("old", 10);
  put("kept", "v");
  ASSERT_TRUE(lock("job", 5'000));
  const std::string stream = parts_of(*store_, {}).front() + parts_of(*store_, {}).back();
  std::map<std::string_view, std::string_view> rows;
  engine::WriteBatch::for_each_in(std::string_view(stream).substr(8),
                                  [&](const auto& each) { rows[each.row] = each.value; });
  for (const bool has_names : {true, false}) {
    engine::WriteBatch batch;
    for (const auto& [row, value] : rows)
      if (has_names || row != kForgottenNamesRow) batch.put(row, value);
    batch.put(partition::make_derived_row(partition::whole_space().id), {});
    begin(size_t{1} << 20, 0, {stream.substr(0, 8), std::string(batch.bytes())});
    EXPECT_EQ(get("kept"), "v");
    EXPECT_FALSE(lock("job", 1, "another"));
    EXPECT_EQ(put("old1", "v"), 2);
    EXPECT_EQ(put("new", "v"), has_names ? 0 : 2);
  }
}

}  // namespace
}  // namespace kahuna::node
