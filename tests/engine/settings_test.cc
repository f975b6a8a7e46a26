#include <gtest/gtest.h>

#include <memory>

#include "kahuna/engine/rocks_settings.h"

namespace kahuna::engine {
namespace {

constexpr size_t kSettingsMebibyte = size_t{1} << 20U;

size_t readahead_of_level0(size_t write_buffer_bytes) {
  RocksOptions options;
  options.write_buffer_bytes = write_buffer_bytes;
  const rocksdb::Options settings =
      rocks_settings(options, nullptr, std::make_shared<RowsNeeded>(), nullptr);
  return settings.compaction_readahead_size * settings.level0_stop_writes_trigger;
}

TEST(RocksSettings, OnlyALargeNodeHasReadaheadBuffersForACompaction) {
  EXPECT_EQ(readahead_of_level0(8 * kSettingsMebibyte), 0U);
  EXPECT_EQ(readahead_of_level0(32 * kSettingsMebibyte), 64 * kSettingsMebibyte);
}

TEST(RocksSettings, AllJobsButOneCompact) {
  for (const int jobs : {2, 8, 16}) {
    const rocksdb::Options settings =
        rocks_settings({.jobs = jobs}, nullptr, std::make_shared<RowsNeeded>(), nullptr);
    EXPECT_EQ(settings.max_background_flushes, 1);
    EXPECT_EQ(settings.max_background_compactions, jobs - 1);
  }
}

int level0_limit(size_t block_cache_mib) {
  RocksOptions options;
  options.block_cache_bytes = block_cache_mib * kSettingsMebibyte;
  return rocks_settings(options, nullptr, std::make_shared<RowsNeeded>(), nullptr)
      .level0_stop_writes_trigger;
}

TEST(RocksSettings, ASmallCacheAllowsFewerTablesInLevel0) {
  EXPECT_EQ(level0_limit(10), 24);
  EXPECT_EQ(level0_limit(40), 40);
  EXPECT_EQ(level0_limit(512), 64);
}

}  // namespace
}  // namespace kahuna::engine
