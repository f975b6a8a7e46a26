// The keys of Redis clients in a partition: databases, marks, and the pages of collections.
#include "kahuna/partition/state/pages.h"

#include <gtest/gtest.h>

#include "kahuna/partition/format/hidden_keys.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

class RedisKeys : public ::testing::Test {
 protected:
  static constexpr uint64_t kTree = 0x3131313131313131;

  // Each command comes a second after the last.
  Reply run(Command command, SemanticLevel level = kDatabasesLevel) {
    command.operation = {.client = 1, .sequence = ++commands_, .birth = state().last_stamp()};
    return store_.stage(command, LogTime(1000 * commands_), level);
  }
  static Command put(std::string key, uint64_t ttl_ms, bool flushable) {
    return {.kind = kPut, .key = std::move(key), .body = make_body([&](auto& builder) {
                                                   return keys::CreatePut(builder, ttl_ms, false, 0,
                                                                          0, 0, flushable);
                                                 })};
  }
  void write_tree(const std::string& key, uint64_t pages) {
    run({.key = key, .value = std::string(kTreeBegin) + "11111111"});
    for (uint64_t page = 1; page <= pages; ++page)
      run({.key = page_key(key, kTree, page), .value = "p"});
    store_.write();
  }
  bool has(const std::string& key) { return state().get(key).value().has_value(); }
  void save() { store_.write(); }
  void restart() {
    store_.write();
    store_.reopen();
  }
  StateMachine& state() { return store_.machine(); }

 private:
  TestReplica store_;
  uint64_t commands_ = 0;
};

TEST_F(RedisKeys, PageLiesBehindItsKey) {
  const std::string key("a/\0b", 4), page = page_key(key, kTree, 7);
  EXPECT_EQ(key_of(position_of(page)), page);
  EXPECT_GT(position_of(page), position_of(key));
  EXPECT_LT(position_of(page), position_of(key + '\0'));
  EXPECT_FALSE(is_user_key(position_of(page)));
}

TEST_F(RedisKeys, PatchTurnsOneValueIntoAnother) {
  for (const char* before : {"", "aaa", "abcdef"})
    for (const char* after : {"a", "aaaa", "abXYef", "def"})
      EXPECT_EQ(patched(before, make_patch(before, after)), after);
}

TEST_F(RedisKeys, PatchHoldsOnlyTheChangedByte) {
  const std::string before(50, 'a');
  for (size_t at = 0; at < before.size(); ++at) {
    const std::string after = std::string(before).replace(at, 1, "b");
    EXPECT_EQ(patched(before, make_patch(before, after)), after);
    EXPECT_EQ(make_patch(before, after).size(), make_patch("a", "b").size());
  }
}

TEST_F(RedisKeys, ScanOfABucketSkipsPages) {
  for (const char* key : {"b/1", "b/2"}) write_tree(key, 5);
  for (const bool descending : {false, true}) {
    const ScanPage page =
        state().scan({.bucket = "b", .limit = 2, .descending = descending}).value();
    EXPECT_EQ(page.items.size(), 2U);
    EXPECT_EQ(page.cursor, "");
  }
}

TEST_F(RedisKeys, DroppedTreeLosesItsPagesInSteps) {
  constexpr uint64_t kPages = 300;
  write_tree("k", kPages);
  run({.key = "k", .value = "text"});
  const std::string first = page_key("k", kTree, 0);
  const Command expiry{.kind = kExpire, .body = expiry_of({position_of(first)})};
  run(expiry);
  EXPECT_FALSE(has(page_key("k", kTree, 1)));
  EXPECT_TRUE(has(page_key("k", kTree, kPages)));
  run(expiry);
  EXPECT_FALSE(has(page_key("k", kTree, kPages)));
  EXPECT_FALSE(has(first));
  EXPECT_TRUE(has("k"));
}

// Replicas save at different moments.
TEST_F(RedisKeys, RemovalOfPagesDoesNotDependOnASave) {
  for (const std::string key : {"saved", "unsaved"}) {
    write_tree(key, 257);
    run({.key = key, .value = "text"});
    if (key == "saved") save();
    run({.kind = kExpire, .body = expiry_of({position_of(page_key(key, kTree, 0))})});
    EXPECT_FALSE(has(page_key(key, kTree, 256))) << key;
    EXPECT_TRUE(has(page_key(key, kTree, 257))) << key;
  }
}

TEST_F(RedisKeys, DeletionOfRedisLeavesOtherKeys) {
  run(put("old", 0, true), SemanticLevel(7));
  for (const char* key : {"marked", "overwritten"}) run(put(key, 0, true));
  run({.key = "overwritten"});
  for (const std::string key : {"old", "marked", "overwritten"}) {
    run({.kind = kind_of(RequestKind::RedisDelete), .key = key});
    EXPECT_EQ(has(key), key != "marked") << key;
  }
}

TEST_F(RedisKeys, KeyKeepsTheMarkOfItsCreator) {
  for (const bool is_of_redis : {false, true}) {
    const std::string edited = is_of_redis ? "a" : "b", expired = edited + "2";
    run(put(edited, 0, is_of_redis), kCreatorMarkLevel);
    run(put(edited, 0, !is_of_redis), kCreatorMarkLevel);
    run(put(expired, 10, is_of_redis), kCreatorMarkLevel);
    run(put(expired, 0, !is_of_redis), kCreatorMarkLevel);
    for (const std::string& key : {edited, expired})
      run({.kind = kind_of(RequestKind::RedisDelete), .key = key}, kCreatorMarkLevel);
    EXPECT_EQ(has(edited), !is_of_redis);
    EXPECT_EQ(has(expired), is_of_redis);
  }
}

TEST_F(RedisKeys, CountsOfLevel12GetTheirExpiringKeysAfterARestart) {
  using Counts = std::vector<std::pair<int64_t, double>>;
  const SemanticLevel earlier(12);
  for (const std::string& key : {std::string("a"), std::string("b"), database_key(2, "c")})
    run(put(key, 60'000, true), earlier);
  run(put("b", 0, true), earlier);
  const Counts expected{{1, 51'000}, {0, 0}, {1, 53'000}};
  EXPECT_EQ(state().count_expiring(LogTime(10'000)), expected);
  restart();
  EXPECT_EQ(state().count(kLatest).value(), 2U);
  EXPECT_FALSE(state().is_derived());
  while (!state().is_derived()) ASSERT_TRUE(state().derive(100));
  EXPECT_EQ(state().count_expiring(LogTime(10'000)), expected);
  run(put("d", 0, true), kListingReadsLevel);
  restart();
  EXPECT_TRUE(state().is_derived());
  EXPECT_EQ(state().count_expiring(LogTime(10'000)), expected);
}

TEST_F(RedisKeys, WriteExpiresItsKeyFirst) {
  run(put("k", 10, false), SemanticLevel(7));
  const Command take{.key = "k", .conditions = {.if_absent = true}};
  EXPECT_EQ(run(take, SemanticLevel(7)).outcome, Outcome::kNotSet);
  EXPECT_EQ(run(take).outcome, Outcome::kDone);
}

}  // namespace
}  // namespace kahuna::partition
