// Writes of other threads (Writer of kahuna/engine/engine.h), and RocksDB with many jobs.
#include <gtest/gtest.h>

#include <thread>

#include "tests/engine/machine.h"

namespace kahuna::engine {
namespace {

std::string row_of(uint64_t group, uint64_t number) {
  return std::string(1, static_cast<char>(RowKind::kState)) + std::to_string(group) + "/" +
         std::to_string(1'000'000 + number);
}

// Every tenth also removes a range, which RocksDB must insert without the hints of the others.
WriteBatch batch_of(uint64_t group, uint64_t index, uint64_t rows) {
  WriteBatch batch;
  if (index % 10 == 0) batch.remove_range(row_of(group, 900'000), row_of(group, 900'001));
  for (uint64_t i = 0; i < rows; ++i)
    batch.put(row_of(group, (index * rows) + i), std::string(100, 'v'));
  batch.set_applied({PartitionId(group), {Index(index), Term(1)}});
  return batch;
}

size_t count_rows(Engine& engine, uint64_t group) {
  size_t rows = 0;
  EXPECT_TRUE(engine.scan(row_of(group, 0), row_of(group, 999'999),
                          [&](std::string_view, std::string_view) { return ++rows > 0; }));
  return rows;
}

class EngineWriter : public testing::TestWithParam<Kind> {
 protected:
  EngineWriter() {
    machine_.options().jobs = 8;
    machine_.open();
  }
  Machine machine_{GetParam()};
};

TEST_P(EngineWriter, TheNextFlushCoversItsWrites) {
  ASSERT_TRUE(machine_.engine().writer()->write(batch_of(1, 7, 3)));
  EXPECT_GT(machine_.engine().unflushed_bytes(), 0U);
  EXPECT_EQ(machine_.engine().applied().at(PartitionId(1)).index, Index(7));
  EXPECT_FALSE(machine_.engine().flushed().contains(PartitionId(1)));
  ASSERT_TRUE(machine_.engine().writer()->write(batch_of(1, 8, 3)));
  ASSERT_TRUE(machine_.flush());
  EXPECT_EQ(machine_.engine().flushed().at(PartitionId(1)).index, Index(8));
  machine_.crash();
  machine_.open();
  EXPECT_EQ(machine_.engine().applied().at(PartitionId(1)).index, Index(8));
  EXPECT_EQ(count_rows(machine_.engine(), 1), 6U);
}

// A split's parent writes the first mark of a child that lives on the engine's loop.
TEST_P(EngineWriter, ItsMarkDoesNotReplaceALaterOneOfTheLoop) {
  ASSERT_TRUE(machine_.engine().writer()->write(batch_of(2, 7, 1)));
  ASSERT_TRUE(machine_.engine().write(batch_of(2, 9, 1)));
  ASSERT_TRUE(machine_.flush());
  EXPECT_EQ(machine_.engine().flushed().at(PartitionId(2)).index, Index(9));
}

INSTANTIATE_TEST_SUITE_P(Kinds, EngineWriter,
                         testing::Values(Kind::kMemory, Kind::kRocksSimulated, Kind::kRocksReal));

// The simulated RocksDB belongs to one thread.
class EngineThreads : public EngineWriter {};

TEST_P(EngineThreads, WriteAtOnceBesideFlushesAndEachCutHasWholeBatches) {
  static constexpr uint64_t kThreads = 4;
  static constexpr uint64_t kBatches = 100;
  static constexpr uint64_t kRows = 50;
  std::atomic<uint64_t> running = kThreads;
  std::vector<std::jthread> threads;
  for (uint64_t group = 1; group <= kThreads; ++group) {
    threads.emplace_back([&running, group, writer = machine_.engine().writer()] {
      for (uint64_t index = 1; index <= kBatches;) {
        const Result<> written = writer->write(batch_of(group, index, kRows));
        if (!written && written.error().code != ErrorCode::kOverloaded) break;
        index += written ? 1 : 0;
      }
      --running;
    });
  }
  while (running > kThreads / 2) (void)machine_.flush();
  const auto flushed = machine_.engine().flushed();
  threads.clear();
  for (uint64_t group = 1; group <= kThreads; ++group) {
    EXPECT_EQ(machine_.engine().applied().at(PartitionId(group)).index, Index(kBatches));
    EXPECT_EQ(count_rows(machine_.engine(), group), kBatches * kRows);
  }
  machine_.crash();
  machine_.open();
  for (const auto& [group, mark] : flushed) EXPECT_GE(machine_.engine().applied().at(group), mark);
  for (const auto& [group, mark] : machine_.engine().applied())
    EXPECT_EQ(count_rows(machine_.engine(), group.value()), mark.index.value() * kRows);
}

INSTANTIATE_TEST_SUITE_P(Kinds, EngineThreads, testing::Values(Kind::kMemory, Kind::kRocksReal));

}  // namespace
}  // namespace kahuna::engine
