// RocksDB's tables are damaged block by block: no answer may pass for whole that lacks a row.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "tests/engine/machine.h"

namespace kahuna::engine {
namespace {

using Rows = std::map<std::string, std::string>;

std::string row_of(uint64_t i) {
  return "\x20" + std::to_string(10'000 + i);
}

// An engine on small tables, so that a few thousand rows lie in many of them on each level.
class Tables {
 public:
  explicit Tables(uint64_t seed) : machine_(Kind::kRocksSimulated, seed), random_(seed, "tables") {
    machine_.options().table_bytes = size_t{16} << 10;
    machine_.open();
  }

  Result<> write(const WriteBatch& batch) {
    for (;;) {
      Result<> written = machine_.engine().write(batch);
      if (written || written.error().code != ErrorCode::kOverloaded) return written;
      machine_.loop().settle();
    }
  }
  Result<> put(uint64_t first, uint64_t count, size_t step = 1) {
    WriteBatch batch;
    for (uint64_t i = 0; i < count; ++i) {
      std::string value(60, '\0');
      for (char& c : value) c = static_cast<char>(random_.next());  // nothing to compress
      batch.put(row_of(first + i * step), value);
      rows_[row_of(first + i * step)] = value;
    }
    return write(batch);
  }
  Result<> remove_range(uint64_t first, uint64_t last) {
    WriteBatch batch;
    batch.remove_range(row_of(first), row_of(last));
    rows_.erase(rows_.lower_bound(row_of(first)), rows_.lower_bound(row_of(last)));
    return write(batch);
  }
  Result<> flush() {
    Result<> flushed = machine_.flush();
    machine_.loop().settle();  // and what it makes RocksDB merge
    return flushed;
  }
  // So that nothing is in its cache.
  Result<> reopen() {
    machine_.close();
    return machine_.try_open();
  }

  std::vector<std::string> tables() {
    std::vector<std::string> names;
    for (const auto& [name, content] : machine_.disk().contents())
      if (name.ends_with(".sst")) names.push_back(name);
    return names;
  }
  // Everything that a scan sees, or its error.
  Result<Rows> scan() {
    Rows seen;
    RETURN_IF_ERROR(machine_.engine().scan("\x20", "\x21", [&](auto row, auto value) {
      seen.emplace(row, value);
      return true;
    }));
    return seen;
  }

  void damage(const std::string& table, size_t at = 10) { machine_.disk().damage(table, at); }
  Machine& machine() { return machine_; }
  RandomStream& random() { return random_; }
  const Rows& rows() const { return rows_; }

 private:
  Machine machine_;
  RandomStream random_;
  Rows rows_;
};

// Fills several tables of one level. Those whose first block nobody needs to open the engine.
std::vector<std::string> fill_level(Tables& tables) {
  for (int i = 0; i < 8; ++i) {
    CHECK(tables.put(i, 400, 8).has_value());
    CHECK(tables.flush().has_value());
  }
  std::vector<std::string> names = tables.tables();
  std::erase_if(names, [&](const std::string& table) {
    tables.damage(table);
    const bool opened = tables.reopen().has_value();
    tables.damage(table);  // as it was
    return !opened;
  });
  CHECK_GT(names.size(), 7u);
  return names;
}

TEST(RocksDamage, AScanNoticesTheFirstBlockOfAnyTable) {
  Tables tables(1);
  for (const std::string& table : fill_level(tables)) {
    tables.damage(table);
    ASSERT_TRUE(tables.reopen().has_value());
    auto seen = tables.scan();
    EXPECT_FALSE(seen.has_value())
        << table << ": " << seen->size() << " of " << tables.rows().size() << " rows, and no error";
    if (!seen) {
      EXPECT_EQ(seen.error().code, ErrorCode::kDamaged);
      EXPECT_NE(seen.error().text.find(table), std::string::npos) << seen.error().text;
    }
    auto view = tables.machine().engine().view({{"\x20", "\x21"}});
    EXPECT_FALSE(view->scan("\x20", "\x21", [](auto, auto) { return true; }).has_value()) << table;
    view.reset();
    tables.damage(table);  // as it was
  }
  ASSERT_TRUE(tables.reopen().has_value());
  EXPECT_TRUE(*tables.scan() == tables.rows());
}

// A scan that stopped before the damage has nothing to do with it.
TEST(RocksDamage, AScanIgnoresDamageBeyondItsRange) {
  Tables tables(1);
  for (const std::string& table : fill_level(tables)) tables.damage(table);
  ASSERT_TRUE(tables.reopen().has_value());
  size_t well = 0;
  for (uint64_t i = 0; i < 3200; i += 10) {
    auto seen = tables.machine().engine().scan(row_of(i), "\x21", [&](auto row, auto value) {
      EXPECT_EQ(row, row_of(i));
      EXPECT_EQ(value, tables.rows().at(row_of(i)));
      return false;
    });
    well += seen.has_value();
  }
  EXPECT_GT(well, 100u);
}

// What is merged is read, too: rows that cannot be must not be gone from what is written.
TEST(RocksDamage, MergingTablesLosesNoRowInSilence) {
  Tables tables(1);
  for (const std::string& table : fill_level(tables)) tables.damage(table);
  ASSERT_TRUE(tables.reopen().has_value());
  ErrorCode last = ErrorCode::kOk;
  for (int i = 0; i < 20 && last == ErrorCode::kOk; ++i) {
    Result<> done = tables.put(0, 3200);
    if (done) done = tables.flush();
    if (!done) last = done.error().code;
  }
  EXPECT_EQ(last, ErrorCode::kDamaged);
  ASSERT_TRUE(tables.reopen().has_value());
  EXPECT_FALSE(tables.scan().has_value());
}

// Any block, among ranges that were removed while a view still needed them: RocksDB forgets errors
// there as well.
TEST(RocksDamage, AScanThatEndsWellHasAllRows) {
  size_t refused = 0;
  for (uint64_t seed = 1; seed <= 15; ++seed) {
    Tables tables(seed);
    RandomStream& random = tables.random();
    std::unique_ptr<View> view;
    for (int i = 0; i < 12; ++i) {
      ASSERT_TRUE(tables.put(random.below(2000), 200 + random.below(300), 1 + random.below(4)));
      if (random.chance(1, 2)) view = tables.machine().engine().view({{"\x20", "\x21"}});
      for (uint64_t ranges = random.below(4); ranges > 0; --ranges) {
        const uint64_t first = random.below(3000);
        ASSERT_TRUE(tables.remove_range(first, first + 1 + random.below(300)));
      }
      ASSERT_TRUE(tables.flush().has_value());
    }
    view.reset();
    ASSERT_TRUE(tables.reopen().has_value());
    ASSERT_TRUE(*tables.scan() == tables.rows());
    const std::vector<std::string> names = tables.tables();
    const std::map<std::string, std::string> contents = tables.machine().disk().contents();
    for (int i = 0; i < 20; ++i) {
      const std::string& table = names[random.below(names.size())];
      const size_t at = random.below(contents.at(table).size());
      tables.damage(table, at);
      if (tables.reopen()) {
        auto seen = tables.scan();
        if (seen) {
          EXPECT_TRUE(*seen == tables.rows())
              << "seed " << seed << ", " << table << " at " << at << ": " << seen->size() << " of "
              << tables.rows().size() << " rows, and no error";
        } else {
          EXPECT_EQ(seen.error().code, ErrorCode::kDamaged) << seen.error().text;
          ++refused;
        }
      }
      tables.damage(table, at);  // as it was
    }
  }
  EXPECT_GT(refused, 80u);
}

}  // namespace
}  // namespace kahuna::engine
