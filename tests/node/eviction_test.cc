// Eviction from one partition: its offers, the plan, and the command.
#include "kahuna/partition/state/eviction.h"

#include <gtest/gtest.h>

#include "kahuna/node/operations/eviction_plan.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/indexes/caches.h"
#include "kahuna/txn/timeline.h"
#include "runtime/old_levels.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

class Evicting : public ::testing::Test {
 protected:
  void add_quota(std::string prefix, uint64_t bytes,
                 EvictionPolicy policy = EvictionPolicy::kAllKeysLru) {
    quotas_.all.push_back({.name = std::move(prefix), .bytes_max = bytes, .policy = policy});
  }
  // Each command comes 10 ms after the last.
  Reply run(Command command) {
    now_ms_ += 10;
    command.operation = {.client = 1, .sequence = now_ms_, .birth = store_.machine().last_stamp()};
    command.heard = txn::timestamp_of(now_ms_);
    return store_.stage(command, LogTime(now_ms_), kEvictionLevel);
  }
  // The key counts 100 bytes.
  void put(const std::string& key, uint64_t ttl_ms = 0, bool flushable = false) {
    const auto options = [&](auto& builder) {
      return keys::CreatePut(builder, ttl_ms, false, 0, 0, 0, flushable);
    };
    run({.kind = kPut,
         .key = key,
         .value = std::string(100 - key.size(), 'v'),
         .body = make_body(options)});
  }
  void get(const std::string& key) { store_.get(key); }
  bool has(const std::string& key) {
    return store_.machine().seen(position_of(key), kLatest)->alive;
  }
  bool is_full() const { return quotas_.all[0].is_full; }

  std::vector<Victim> plan() {
    UsageQuery query = planner_.next_query(quotas_, 1, now_ms_);
    query.from = whole_space().start;
    const Answer answer = read(store_.machine(), {.kind = kUsage, .body = encode(query)}).value();
    const std::vector pages{decode_usage_page(answer.body).value()};
    const auto chosen = planner_.plan(quotas_, pages, !pages[0].rows.empty());
    std::vector<Victim> all;
    for (const auto& [place, victims] : chosen.victims)
      all.insert(all.end(), victims.begin(), victims.end());
    return all;
  }
  int64_t evict(std::vector<Victim> victims, LogTime deadline = LogTime(1'000'000)) {
    return run({.kind = kEvict, .body = encode(Eviction{std::move(victims), deadline})})
        .revision.value();
  }
  int64_t settle() {
    store_.write();
    int64_t evicted = 0;
    for (int round = 0; round < 20; ++round) evicted += evict(plan());
    return evicted;
  }

 private:
  // About 70 candidates fit.
  TestReplica store_{whole_space(), {.read_times = std::make_shared<ReadTimes>(4096)}};
  node::Quotas quotas_;
  node::EvictionPlanner planner_;
  uint64_t now_ms_ = 1;
};

TEST_F(Evicting, TakesTheLeastRecentlyUsedKeyOfItsPrefix) {
  add_quota("c:", 350);
  for (const char* key : {"other", "c:1", "c:2", "c:3"}) put(key);
  EXPECT_EQ(settle(), 0);
  get("c:1");
  put("c:4");
  EXPECT_EQ(settle(), 1);
  EXPECT_FALSE(has("c:2"));
}

TEST_F(Evicting, VolatileTtlTakesTheSoonestDeadlineAndIsFullWithoutOne) {
  add_quota("c:", 250, EvictionPolicy::kVolatileTtl);
  put("c:1");
  put("c:2", 90'000);
  put("c:3", 50'000);
  EXPECT_EQ(settle(), 1);
  EXPECT_FALSE(has("c:3") || is_full());
  for (const char* key : {"c:4", "c:5"}) put(key);
  EXPECT_EQ(settle(), 1);
  EXPECT_TRUE(is_full());
}

TEST_F(Evicting, NarrowerQuotasProtectKeysAndChooseFirst) {
  add_quota("c:", 250);
  add_quota("c:kept", 1000, EvictionPolicy::kNone);
  add_quota("c:small", 50);
  for (const char* key : {"c:kept", "c:1", "c:2", "c:small"}) put(key);
  EXPECT_EQ(settle(), 2);
  EXPECT_TRUE(has("c:kept") && has("c:2"));
}

TEST_F(Evicting, DatabaseZeroKeepsTheKeysOfOtherClients) {
  add_quota("", 1);
  put("native");
  put("redis", 0, /*flushable=*/true);
  EXPECT_EQ(settle(), 1);
  EXPECT_TRUE(has("native"));
}

TEST_F(Evicting, NeverTakesALockASequenceOrALeasedKey) {
  EXPECT_TRUE(is_evictable(position_of(database_key(1, "k")), {.alive = true}));
  EXPECT_FALSE(is_evictable(position_of("k"), {.alive = true, .fields = {.lease = 1}}));
  for (const std::string_view prefix : {kLockPrefix, kSequencePrefix, kFrontendStatePrefix})
    EXPECT_FALSE(is_evictable(position_of(std::string(prefix) + "k"), {.alive = true}));
}

TEST_F(Evicting, LateCommandOrLaterWriteSavesTheKey) {
  add_quota("c:", 1);
  put("c:1");
  plan();
  const std::vector<Victim> victims = plan();
  ASSERT_EQ(victims.size(), 1U);
  EXPECT_EQ(evict(victims, LogTime(1)), 0);
  put("c:1");
  EXPECT_EQ(evict(victims), 0);
}

TEST_F(Evicting, PagesOfAnEvictedCollectionPushOutNoFurtherKey) {
  add_quota("c:", 500);
  run({.key = "c:tree", .value = std::string(kTreeBegin) + "11111111"});
  for (uint64_t page = 1; page <= 20; ++page) put(page_key("c:tree", 0x3131313131313131, page));
  put("c:1");
  EXPECT_EQ(settle(), 1);
  EXPECT_TRUE(has("c:1"));
  EXPECT_FALSE(is_full());
}

TEST_F(Evicting, KeysLargerThanTheCacheGoFirst) {
  add_quota("c:", 10'050);
  for (int i = 0; i < 100; ++i) put("c:" + std::to_string(i));
  EXPECT_EQ(settle(), 0);
  const std::string large(20'000, 'v');
  run({.key = "c:plain", .value = large});
  run({.key = "c:tree", .value = std::string(kTreeBegin) + "11111111"});
  run({.key = page_key("c:tree", 0x3131313131313131, 1), .value = large});
  EXPECT_EQ(settle(), 2);
  EXPECT_FALSE(has("c:plain") || has("c:tree"));
}

TEST_F(Evicting, FindsTheKeysThatDidNotFitIntoMemory) {
  add_quota("c:", 10'050);
  for (int i = 0; i < 500; ++i) put("c:" + std::to_string(i));
  EXPECT_EQ(settle(), 400);
  EXPECT_TRUE(has("c:499"));
  EXPECT_FALSE(has("c:300"));
}

TEST(EvictionCandidates, SamplingCausesNoLosses) {
  Candidates candidates;
  candidates.set_memory(1000);
  for (int lap = 0; lap < 2; ++lap)
    for (uint64_t rank = 9; rank > 0; --rank) candidates.put(std::to_string(rank), {.rank = rank});
  ASSERT_TRUE(candidates.is_partial());
  EXPECT_EQ(candidates.losses(), 0U);
  candidates.erase("1");
  candidates.put("2", {.rank = 20});
  candidates.rerank(candidates.order().begin(), 30);
  EXPECT_EQ(candidates.losses(), 3U);
}

TEST(EvictionPlan, OnlyAGrowingCacheIsBehind) {
  node::Quotas quotas{{{.name = "c:", .bytes_max = 1000, .policy = EvictionPolicy::kAllKeysLru}}};
  node::EvictionPlanner planner;
  const auto is_behind_at = [&](uint64_t mib) {
    const std::vector pages{UsagePage{.offers = {{.bytes = mib << 20, .has_more = true}}}};
    for (int round = 0; round < 3; ++round) planner.plan(quotas, pages, true);
    return !quotas.throttle("c:1");
  };
  EXPECT_FALSE(is_behind_at(100));
  EXPECT_FALSE(is_behind_at(50));
  EXPECT_TRUE(is_behind_at(60));
  EXPECT_FALSE(is_behind_at(50));
}

}  // namespace
}  // namespace kahuna::partition
