#include "kahuna/partition/state/state_hash.h"

#include <gtest/gtest.h>

#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

uint64_t finish_hash(StateHash& hash, size_t slice_bytes) {
  while (!hash.is_done()) CHECK(hash.advance(slice_bytes).has_value());
  return hash.value();
}

// Saves after each of the first `saved` entries.
void write_hashed_keys(TestReplica& replica, uint64_t saved) {
  for (uint64_t i = 1; i <= 60; ++i) {
    const std::string key = "key" + std::to_string(i % 17);
    replica.stage(i % 7 == 0 ? delete_command(key, i) : set_command(key, std::to_string(i), i),
                  LogTime(), kCurrentSemanticLevel);
    if (i <= saved) replica.write();
  }
}

TEST(StateHash, DependsNeitherOnSavesNorOnSlicesNorOnLaterEntries) {
  TestReplica first;
  write_hashed_keys(first, 60);
  const uint64_t expected = finish_hash(*StateHash::begin(first.machine()), 1 << 20);
  for (const uint64_t saved : {0, 30, 55}) {
    TestReplica other;
    write_hashed_keys(other, saved);
    const auto hash = StateHash::begin(other.machine());
    other.apply(set_command("key1", "later", 61));
    EXPECT_EQ(finish_hash(*hash, 1), expected) << saved;
  }
}

TEST(StateHash, ShowsOneAlteredRow) {
  TestReplica replica;
  write_hashed_keys(replica, 60);
  const uint64_t before = finish_hash(*StateHash::begin(replica.machine()), 100);
  auto rows = replica.rows();
  const auto newest = std::ranges::find_if(rows, [](const auto& row) {
    return engine::RowKind(row.first[0]) == engine::RowKind::kRecord && row.first.contains("key9");
  });
  ASSERT_NE(newest, rows.end());
  ++newest->second.back();
  engine::WriteBatch batch;
  batch.put(newest->first, newest->second);
  ASSERT_TRUE(replica.engine().write(batch));
  EXPECT_NE(finish_hash(*StateHash::begin(replica.machine()), 100), before);
}

}  // namespace
}  // namespace kahuna::partition
