// Tests the Bloom filters, the reads that do not wait for the disk, and the reclaiming of room.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <rocksdb/version.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "kahuna/engine/cached_reads.h"
#include "tests/engine/machine.h"

namespace kahuna::engine {
namespace {

class LargeStore : public ::testing::TestWithParam<Kind> {
 protected:
  static constexpr int kKeys = 2000;
  static constexpr size_t kValueBytes = 400;

  LargeStore() {
    machine_.kept = {.horizon = Timestamp(1), .revisions = 16};
    machine_.options().garbage_bytes_min = 1000;
    machine_.options().write_buffer_bytes = size_t{4} << 20;
    machine_.open();
  }
  static std::string position(int key) { return "\x10k" + std::to_string(10'000 + key) + '\1'; }
  static std::string row(int key, uint8_t version) {
    std::string suffix(kVersionSuffixBytes, '\xff');
    suffix[7] = static_cast<char>(~version);
    return position(key) + suffix;
  }
  // Writes and flushes that version of the even keys below `end`.
  void write(uint8_t version, bool deletes = false, int end = kKeys) {
    WriteBatch batch;
    for (int key = 0; key < end; key += 2) {
      std::string value{'\2', static_cast<char>(deletes)};
      while (!deletes && value.size() < kValueBytes) value += static_cast<char>(random_.next());
      batch.put(row(key, version), value);
      if (deletes) batch.add_garbage({kValueBytes, Timestamp(version)});
    }
    ASSERT_TRUE(engine().write(batch) && machine_.flush());
  }
  Result<size_t> versions_of(int key) {
    const std::string from = position(key);
    const std::string to = from.substr(0, from.size() - 1) + '\2';
    size_t count = 0;
    RETURN_IF_ERROR(engine().visit_rows({.from = from, .to = to, .is_one_position = true},
                                        [&](auto, auto) { return ++count > 0; }));
    return count;
  }
  void reopen_cold() {
    machine_.close();
    machine_.open();
    if (GetParam() != Kind::kRocksReal) return;
    for (const auto& file : std::filesystem::directory_iterator(machine_.options().dir)) {
      const int fd = ::open(file.path().c_str(), O_RDONLY);
      ::posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
      ::close(fd);
    }
  }
  Engine& engine() { return machine_.engine(); }

  Machine machine_{GetParam()};
  RandomStream random_{1, "values"};
};
INSTANTIATE_TEST_SUITE_P(Rocks, LargeStore,
                         ::testing::Values(Kind::kRocksSimulated, Kind::kRocksReal));

TEST_P(LargeStore, FiltersAnswerForAbsentKeys) {
  write(2);
  write(4);
  const Engine::Usage before = engine().usage();
  for (int key = 1; key < kKeys; key += 2) ASSERT_EQ(versions_of(key).value(), 0U);
  const Engine::Usage after = engine().usage();
  EXPECT_LT(after.cache_hits + after.cache_misses - before.cache_hits - before.cache_misses,
            kKeys / 20U);
  for (int key = 0; key < kKeys; key += 2) ASSERT_EQ(versions_of(key).value(), 2U);
}

TEST(GrowingStore, AListingStepsOverTheTombstonesOfAFewFlushesOnly) {
  constexpr size_t kNames = 100, kFlushes = 300;
  Machine machine(Kind::kRocksSimulated);
  machine.options().garbage_bytes_min = 1000;
  machine.options().write_buffer_bytes = size_t{64} << 10;
  machine.options().table_bytes = size_t{512} << 10;
  machine.open();
  RandomStream random(1, "names");
  const std::string from(1, static_cast<char>(RowKind::kLiveNames)), to = from + '\xff';
  std::vector<std::string> names(kNames, from);
  size_t most = 0;
  for (size_t flush = 0; flush < kFlushes; ++flush) {
    WriteBatch batch;
    for (std::string& name : names) {
      const std::string key = std::to_string(random.next());
      batch.remove(std::exchange(name, from + key));
      batch.put(name, "");
      std::string value;
      while (value.size() < 300) value += static_cast<char>(random.next());
      batch.put(static_cast<char>(RowKind::kIntent) + key, value);
    }
    ASSERT_TRUE(machine.engine().write(batch) && machine.flush());
    size_t live = 0, tombstones = 0;
    ASSERT_TRUE(machine.engine().visit_rows({.from = from, .to = to, .stepped_over = &tombstones},
                                            [&](auto, auto) { return ++live > 0; }));
    ASSERT_EQ(live, kNames);
    most = std::max(most, tombstones);
  }
  EXPECT_LE(most, 10 * kNames);
}

TEST_P(LargeStore, APointReadSeesEveryWriteBeforeIt) {
  for (uint8_t version = 1; version < 5; ++version) {
    WriteBatch batch;
    batch.put(row(1, version), "\2");
    ASSERT_TRUE(engine().write(batch));
    EXPECT_EQ(versions_of(1).value(), version);
  }
  WriteBatch removal;
  removal.remove_range(position(0), position(2));
  ASSERT_TRUE(engine().write(removal));
  EXPECT_EQ(versions_of(1).value(), 0U);
}

TEST_P(LargeStore, AReadThatMissesIsRightAfterItsFetches) {
  write(2);
  write(4);
  reopen_cold();
  size_t misses = 0;
  for (int key = 0; key < kKeys; key += 100) {
    std::vector<CachedReads::Fetch> fetches;
    {
      CachedReads reads;
      const auto found = versions_of(key);
      fetches = reads.take_fetches();
      ASSERT_EQ(found.has_value(), fetches.empty());
      ASSERT_EQ(found.value_or(2), 2U);
    }
    misses += fetches.size();
    for (auto& fetch : fetches) fetch();
    ASSERT_EQ(versions_of(key).value(), 2U);
  }
  // A real file system may keep its pages, or lack reads that do not wait.
  EXPECT_TRUE(GetParam() == Kind::kRocksReal || misses > 0);
}

TEST_P(LargeStore, DeletedValuesGoOnceTheHorizonHasPassedEvenOverARestart) {
  write(2);
  const uint64_t before = engine().stored_bytes();
  write(4, /*deletes=*/true);
  write(6, /*deletes=*/false, /*end=*/2);
  reopen_cold();
  EXPECT_TRUE(engine().awaits_horizon());
  EXPECT_EQ(versions_of(2).value(), 2U);
  engine().keep({.horizon = Timestamp(5), .revisions = 16});
  // RocksDB's own threads may hold a table for a moment.
  for (int i = 0; i < 100'000 && engine().usage().garbage_bytes > 0; ++i)
    machine_.loop().advance(Duration::seconds(1));
  EXPECT_LT(engine().stored_bytes(), before / 5);
  EXPECT_EQ(versions_of(2).value(), 1U);
  EXPECT_EQ(versions_of(0).value(), 3U) << "a key that lives again keeps its history";
  EXPECT_FALSE(engine().awaits_horizon());
}

TEST_P(LargeStore, AShorterRetentionFreesValuesAndLeavesTheirRows) {
  struct AllButTheFirstKey final : ShorterRetention {
    std::optional<Retention> of(std::string_view its, std::string_view) const override {
      return its.starts_with(position(0)) ? std::nullopt
                                          : std::optional(Retention{Timestamp(7), 1});
    }
    bool drop_value(std::string_view, std::string_view, std::string& marker) const override {
      return marker = "\2\11m", true;
    }
  };
  for (const uint8_t version : {2, 4, 6}) write(version);
  const uint64_t before = engine().stored_bytes();
  engine().keep_less(std::make_shared<AllButTheFirstKey>(), before);
  for (int i = 0; i < 100'000 && engine().usage().garbage_bytes > 0; ++i)
    machine_.loop().advance(Duration::seconds(1));
  EXPECT_LT(engine().stored_bytes(), before / 2);
  EXPECT_EQ(versions_of(2).value(), 3U);
  const auto bytes_of = [this](int key, uint8_t version) {
    std::string value;
    return engine().get(row(key, version), value).value() ? value.size() : 0;
  };
  EXPECT_EQ(bytes_of(2, 4), 3U);
  EXPECT_EQ(bytes_of(2, 6), kValueBytes);
  EXPECT_EQ(bytes_of(0, 2), kValueBytes);
}

using SimulatedLargeStore = LargeStore;
INSTANTIATE_TEST_SUITE_P(Rocks, SimulatedLargeStore, ::testing::Values(Kind::kRocksSimulated));

TEST_P(SimulatedLargeStore, AFlushThatFindsNoRoomLeavesNoTable) {
  if (ROCKSDB_MAJOR >= 9) GTEST_SKIP() << "RocksDB decides which tables of failed jobs stay";
  ModelDisk& disk = machine_.disk();
  const auto is_table = [](const auto& file) { return file.first.ends_with(".sst"); };
  WriteBatch batch;
  batch.put(row(0, 2), std::string{'\2', '\0'});
  int passed = 0;
  for (; passed < 100; ++passed) {
    ASSERT_TRUE(engine().write(batch));
    disk.pass_appends = passed;
    disk.fail_appends = 1000;
    const bool is_flushed = machine_.flush().has_value();
    disk.fail_appends = 0;
    if (is_flushed) break;
    EXPECT_EQ(std::ranges::count_if(disk.contents(), is_table), 0) << passed;
    machine_.close();
    ASSERT_TRUE(machine_.try_open()) << passed;
  }
  EXPECT_GE(passed, 3);  // a table, a manifest and CURRENT
}

TEST_P(SimulatedLargeStore, OpensAfterAnyWriteOrSyncOfASweepHasFailed) {
  constexpr int kFewKeys = 40;
  ModelDisk& disk = machine_.disk();
  disk.syncs_count = true;
  uint8_t version = 1;
  for (const bool is_torn : {false, true}) {  // a full disk, and then an I/O error
    int passed = 0;
    for (bool has_failed = true; has_failed; ++passed) {
      ASSERT_LT(version, 250);
      write(++version, /*deletes=*/false, kFewKeys);
      write(++version, /*deletes=*/true, kFewKeys);
      disk.tears = is_torn;
      disk.pass_appends = passed;
      disk.fail_appends = 1;
      engine().keep({.horizon = Timestamp(++version), .revisions = 16});
      machine_.loop().settle();
      has_failed = disk.fail_appends == 0;
      disk.fail_appends = 0;
      machine_.close();
      const Result<> opened = machine_.try_open();
      ASSERT_TRUE(opened) << "after " << passed << " calls: " << opened.error().text;
      EXPECT_GE(versions_of(2).value(), 1U);
    }
    EXPECT_GT(passed, 3);  // a table, a manifest and CURRENT
  }
}

}  // namespace
}  // namespace kahuna::engine
