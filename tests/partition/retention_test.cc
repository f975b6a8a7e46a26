// The history of prefixes that have a retention of their own.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/retention_rules.h"
#include "kahuna/partition/state/dump.h"
#include "kahuna/partition/state/kept_history.h"
#include "kahuna/partition/state/list.h"
#include "runtime/reason.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

constexpr uint64_t kFirstMs = uint64_t{1} << 41U;

Timestamp at_ms(uint64_t millis) {
  return Timestamp((kFirstMs + millis) << kVersionBitsBelowMs);
}

class PrefixRetention : public testing::Test {
 protected:
  PrefixRetention() {
    shared_->publish(std::make_shared<RetentionRules>(
        shared_->get()->usual(),
        std::vector<RetentionRule>{{.prefix = "cache/", .retention_ms = 1000, .revisions = 1},
                                   {.prefix = "cache/kept/"},
                                   {.prefix = "few/", .retention_ms = 1000, .revisions = 2}}));
    replica_.engine().keep({.revisions = 16});
  }

  void apply(Command command, uint64_t millis) {
    command.heard = at_ms(millis);
    replica_.stage(command, LogTime(millis), kPrefixRetentionLevel);
    replica_.write();
  }
  void put(const std::string& key, uint64_t millis) {
    apply(set_command(key, std::string(100, 'v'), ++sequence_), millis);
  }
  void drop_history(uint64_t millis) {
    replica_.engine().keep_less(shorter_retention(shared_->get(), at_ms(millis)), 0);
  }
  // "value", "absent" or "refused".
  std::string read(const std::string& key, uint64_t millis) {
    const auto found = replica_.machine().get(key, at_ms(millis));
    if (found) return *found ? "value" : "absent";
    return found.error().reason == Reason::kVersionsNotKept ? "refused" : found.error().text;
  }
  // No compaction runs.
  void let_reads_reach(uint64_t millis, Timestamp held = kLatest) {
    shared_->advance(at_ms(millis + SharedRetention::kGraceMs), held,
                     now_ = now_ + Duration::seconds(1));
  }
  size_t values_in_history(const std::string& key) {
    return std::ranges::count(replica_.machine().history(key, Revision(INT64_MAX), 100).value(),
                              true, &Version::alive);
  }
  uint64_t history_bytes(const std::string& key, uint64_t millis) {
    const HeadCache none(HeadPool::Limits{.entries = 1});
    return KeptHistory(replica_.engine(), none, {.retention = shared_}, kFirstMs + millis)
        .bytes_at(position_of(key))
        .value();
  }

  std::shared_ptr<SharedRetention> shared_ =
      std::make_shared<SharedRetention>(RetentionRule{.retention_ms = 600'000, .revisions = 16});
  TestReplica replica_{whole_space(), {.retention = shared_}};
  uint64_t sequence_ = 0;
  Time now_;
};

TEST_F(PrefixRetention, ADeletedValueLeavesTheHistoryInTimeAndNeverReturns) {
  put("secret", 100);
  apply(delete_command("secret", ++sequence_), 200);
  let_reads_reach(600'100);
  EXPECT_EQ(values_in_history("secret"), 1U);
  let_reads_reach(600'300, /*held=*/at_ms(150));
  EXPECT_EQ(values_in_history("secret"), 1U);
  let_reads_reach(600'400);
  EXPECT_EQ(values_in_history("secret"), 0U);
  EXPECT_EQ(shared_->horizon(), at_ms(400));
  put("secret", 600'500);
  EXPECT_EQ(values_in_history("secret"), 1U);
}

TEST_F(PrefixRetention, ReadsApplyTheRuleOfAPrefixBeforeAnyCompaction) {
  for (const uint64_t millis : {100, 200, 300})
    for (const char* key : {"few/a", "other/a"}) put(key, millis);
  let_reads_reach(1100);
  EXPECT_EQ(read("few/a", 150), "value");
  let_reads_reach(5000);
  let_reads_reach(6000, /*held=*/at_ms(150));  // too late
  EXPECT_EQ(read("few/a", 150), "refused");
  EXPECT_EQ(read("few/a", 250), "value");
  EXPECT_EQ(read("other/a", 150), "value");
  EXPECT_EQ(values_in_history("few/a"), 2U);
  EXPECT_EQ(values_in_history("other/a"), 3U);
  EXPECT_FALSE(replica_.machine().scan({.bucket = "few", .limit = 10, .at = at_ms(150)}));
  const std::string from(user_positions());
  EXPECT_FALSE(dump_page(replica_.machine(), {.from = from}, at_ms(150)));
  const auto page =
      dump_page(replica_.machine(), {.from = from, .shows_markers = true}, at_ms(150));
  const auto is_dropped = [](const auto& row) {
    return is_marker(row.second.fields, row.second.value);
  };
  EXPECT_EQ(std::ranges::count_if(page.value().records().value(), is_dropped), 1);
}

TEST_F(PrefixRetention, OnlyAReadThatMayHaveOutlastedTheRetentionNeedsANewTimestamp) {
  EXPECT_TRUE(shared_->is_outdated(at_ms(100), now_));
  let_reads_reach(1000);
  EXPECT_FALSE(shared_->is_outdated(Timestamp(), now_ + Duration::millis(900)));
  EXPECT_TRUE(shared_->is_outdated(at_ms(9'000), now_ + Duration::seconds(10)));
  EXPECT_FALSE(shared_->is_outdated(at_ms(11'000), now_ + Duration::seconds(10)));
}

TEST_F(PrefixRetention, DropsAValueOnlyAfterItsRetentionAndThenRefusesItsReads) {
  put("cache/a", 100);
  put("cache/a", 200);
  drop_history(1100);
  EXPECT_EQ(read("cache/a", 150), "value");
  drop_history(1300);
  EXPECT_EQ(read("cache/a", 50), "absent");
  EXPECT_EQ(read("cache/a", 150), "refused");
  EXPECT_EQ(read("cache/a", 250), "value");
  EXPECT_FALSE(replica_.machine().scan({.bucket = "cache", .limit = 10, .at = at_ms(150)}));
}

TEST_F(PrefixRetention, SparesNarrowerQuotasOtherKeysAndTheLastRevisions) {
  for (const uint64_t millis : {100, 200, 300})
    for (const char* key : {"cache/kept/a", "other/a", "few/a"}) put(key, millis);
  drop_history(5000);
  EXPECT_EQ(read("cache/kept/a", 150), "value");
  EXPECT_EQ(read("other/a", 150), "value");
  EXPECT_EQ(read("few/a", 150), "refused");
  EXPECT_EQ(read("few/a", 250), "value");
}

TEST_F(PrefixRetention, ListsADeletedKeyWhoseValuesAreGone) {
  put("few/a", 100);
  apply(delete_command("few/a", ++sequence_), 200);
  drop_history(5000);
  replica_.reopen();
  EXPECT_EQ(read("few/a", 150), "refused");
  EXPECT_EQ(read("few/a", 250), "absent");
  const auto page = replica_.machine().list({.prefix = "few/", .limit = 10, .at = at_ms(150)});
  ASSERT_TRUE(page) << page.error().text;
  EXPECT_EQ(page->items.size(), 1U);
}

TEST_F(PrefixRetention, NoBackupTakesAMarkerForARecord) {
  put("cache/a", 100);
  put("cache/a", 200);
  drop_history(5000);
  const std::string from(user_positions());
  EXPECT_FALSE(dump_page(replica_.machine(), {.from = from}, at_ms(150)));
  const auto changes = dump_page(replica_.machine(),
                                 {.from = from, .since = at_ms(50), .history = true}, at_ms(250));
  ASSERT_TRUE(changes);
  EXPECT_FALSE(changes->has_history);
  EXPECT_EQ(changes->records()->size(), 1U);
}

TEST_F(PrefixRetention, TheUsualHorizonRemovesMarkersAlsoWithoutTheRule) {
  for (const uint64_t millis : {100, 200, 300}) put("cache/a", millis);
  drop_history(5000);
  replica_.engine().keep({.horizon = at_ms(400), .revisions = 16});
  put("cache/a", 500);
  EXPECT_EQ(std::ranges::count(replica_.rows(), char(engine::RowKind::kRecord),
                               [](const auto& row) { return row.first.front(); }),
            2);
}

TEST_F(PrefixRetention, HistoryCountsTheValuesThatARuleOrAHoldKeeps) {
  for (const uint64_t millis : {100, 200, 300})
    for (const char* key : {"cache/a", "few/a", "other/a"}) put(key, millis);
  EXPECT_EQ(history_bytes("cache/a", 1000), 200U);
  EXPECT_EQ(history_bytes("cache/a", 5000), 0U);
  EXPECT_EQ(history_bytes("few/a", 5000), 100U);
  EXPECT_EQ(history_bytes("other/a", 5'000'000), 200U);
  shared_->lowest_held = at_ms(250).value();
  EXPECT_EQ(history_bytes("cache/a", 5000), 100U);
}

TEST(RetentionRules, ACacheOnAllOfDatabase0SparesTheKeysOfOtherClients) {
  const RetentionRules rules({.retention_ms = 600'000, .revisions = 16},
                             {{.retention_ms = 1000, .spares_other_clients = true}});
  EXPECT_FALSE(rules.find(position_of("a"), {}, "v"));
  EXPECT_TRUE(rules.find(position_of("a"), {.type = kFlushableType}, "v"));
  EXPECT_TRUE(rules.find(position_of(page_key("a", 1, 2)), {}, "v"));
  EXPECT_FALSE(rules.find(position_of(database_key(1, "a")), {.type = kFlushableType}, "v"));
}

}  // namespace
}  // namespace kahuna::partition
