// Names, counts and deadlines: what they answer, and how many rows that takes.
#include <gtest/gtest.h>

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/prefix_ranges.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/derived.h"
#include "kahuna/partition/indexes/head_cache.h"
#include "kahuna/partition/indexes/names.h"
#include "kahuna/partition/indexes/operation_table.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/list.h"
#include "kahuna/partition/state/split_merge.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "tests/partition/replica.h"
#include "tests/partition/txn_commands.h"

namespace kahuna::partition {
namespace {

using Keys = std::vector<std::string>;

class Indexes : public ::testing::Test {
 protected:
  static constexpr size_t kStep = 16;

  // Each write has a version and a second of its own.
  Reply run(Command command) {
    command.operation = {.client = 1, .sequence = ++writes_, .birth = state().last_stamp()};
    command.heard = Timestamp(kTimelineBegins.value() + (2 * writes_));
    return store_.stage(command, LogTime(1000 * writes_), kCurrentSemanticLevel);
  }
  Timestamp now() const { return Timestamp(kTimelineBegins.value() + (2 * writes_) + 2); }
  static std::string key(std::string_view prefix, int number) {
    return std::string(prefix) + std::to_string(100'000 + number);
  }
  void fill(std::string_view prefix, int count) {
    for (int i = 0; i < count; ++i) run({.key = key(prefix, i)});
  }
  void remove(std::string_view prefix, int from, int to) {
    for (int i = from; i < to; ++i) run({.kind = CommandKind::kDelete, .key = key(prefix, i)});
  }
  void derive(StateMachine& machine) {
    do {
      ASSERT_TRUE(machine.derive(kStep));
      engine::WriteBatch batch;
      machine.collect(batch);
      ASSERT_TRUE(store_.engine().write(batch));
      machine.saved();
    } while (!machine.is_derived());
  }
  StateMachine split(std::string_view at) {
    run(split_command({1, PartitionId(2), boundary_before(at)}));
    const RangeChange done = *state().range_change();
    store_.write();
    return StateMachine::open(store_.engine(), done.right, {.index_step = kStep}, 0,
                              done.operations.get())
        .value();
  }
  // One page, which is the last.
  static Keys list(StateMachine& machine, std::string_view prefix, Timestamp at = kLatest) {
    const ListPage page = machine.list({.prefix = prefix, .limit = 1000, .at = at}).value();
    EXPECT_EQ(page.next, "");
    Keys keys;
    for (const ListItem& item : page.items) keys.push_back(item.key);
    return keys;
  }
  size_t rows_of_kind(engine::RowKind kind) {
    return std::ranges::count(store_.rows(), static_cast<char>(kind),
                              [](const auto& row) { return row.first.front(); });
  }
  StateMachine& state() { return store_.machine(); }

  TestReplica store_{whole_space(), {.index_step = kStep}};
  uint64_t writes_ = 0;
};

TEST_F(Indexes, OnePagePassesAnyNumberOfDeadKeys) {
  constexpr int kKeys = 3 * kScanRowsMax;
  for (const std::string_view prefix : {"flat:", "bucket/"}) {
    fill(prefix, kKeys);
    remove(prefix, 0, kKeys - 1);
    store_.write();
    EXPECT_EQ(list(state(), prefix, now()), Keys{key(prefix, kKeys - 1)});
  }
  const ScanPage page = store_.scan("bucket");
  EXPECT_EQ(page.count, 1U);
  EXPECT_EQ(page.cursor, "");
  EXPECT_EQ(state().count(now()).value(), 2U);
}

TEST_F(Indexes, APrefixChangesOnlyByItsCreationsAndDeletions) {
  fill("seat", 3);
  const Timestamp first = now();
  run({.key = key("seat", 0), .value = "updated"});
  run({.key = "other"});
  run({.key = database_key(1, "seat")});
  const Timestamp unchanged = now();
  run({.key = "seat/new"});
  const Timestamp created = now();
  remove("seat", 1, 2);
  const auto holds = [&](std::string_view prefix, Timestamp since, Timestamp at, bool of_redis) {
    const auto [from, to] = prefix_range(prefix, of_redis);
    size_t rows = 100;
    return state().has_same_names({from, to}, since, at, rows).value();
  };
  // A restart forgets the recent changes.
  for (int restarts = 0; restarts < 2; ++restarts, store_.write(), store_.reopen()) {
    EXPECT_TRUE(holds("seat", first, unchanged, false));
    EXPECT_FALSE(holds("", first, unchanged, false));
    EXPECT_FALSE(holds(database_key(1, ""), first, unchanged, false));
    EXPECT_FALSE(holds("seat", unchanged, created, false));
    EXPECT_FALSE(holds("seat", created, now(), false));
    EXPECT_TRUE(holds("", first, now(), /*of_redis=*/true));
  }
}

TEST_F(Indexes, OneEntryValidatesARangeWithAnyNumberOfDeadKeys) {
  constexpr int kDone = 5000;
  fill("jobs/", kDone + 3);
  remove("jobs/", 0, kDone);
  store_.write();
  const auto take = [&](int job, Timestamp at) {
    const TxnCommit commit{.reads = {bucket_read("jobs", at)}, .writes = {{key("jobs/", job), {}}}};
    return run(commit_command({}, "jobs/", commit)).outcome;
  };
  for (int job = kDone; job < kDone + 3; ++job) {
    const Timestamp before = now();
    EXPECT_EQ(take(job, before), Outcome::kDone);
    EXPECT_EQ(take(job, now()), Outcome::kDone);
    EXPECT_EQ(take(job, before), Outcome::kNotSet) << "a deletion at the end of a gap";
    const Timestamp later = now();
    run({.key = key("jobs/", 2000)});
    remove("jobs/", 2000, 2001);
    EXPECT_EQ(take(job, later), Outcome::kNotSet) << "a deletion in the middle of a gap";
    derive(state());
    store_.reopen();
  }
}

TEST_F(Indexes, ValidationsAndReverseScansReadNoTombstoneInsideALongRun) {
  fill("jobs/", 1000);
  remove("jobs/", 1, 999);
  derive(state());
  engine::WriteBatch damage;
  std::string row;
  make_record_row(position_of(key("jobs/", 500)), now(), Index(1), 0, row);
  damage.put(row, "malformed");
  ASSERT_TRUE(store_.engine().write(damage));
  store_.reopen();
  ASSERT_FALSE(state().get(key("jobs/", 500)));
  size_t rows = 3;
  EXPECT_TRUE(state().sum_of(positions_in_bucket("jobs"), rows));
  EXPECT_EQ(rows, 1U);
  EXPECT_EQ(state().scan({.bucket = "jobs", .limit = 5, .descending = true}).value().count, 2U);
}

TEST_F(Indexes, AnOldSnapshotListsTheKeysThatHaveDiedSince) {
  fill("k", 100);
  const Timestamp before = now();
  remove("k", 0, 100);
  fill("later", 100);
  store_.write();
  EXPECT_EQ(list(state(), "", before).size(), 100U);
  EXPECT_EQ(list(state(), "k", before).size(), 100U);
  EXPECT_EQ(list(state(), "k", now()), Keys());
  EXPECT_EQ(state().count(before).value(), std::nullopt);
}

TEST_F(Indexes, AListingShowsTheNewestRevisionWithOrWithoutTheCache) {
  fill("k", 2);
  store_.write();
  const Timestamp before = now();
  for (int revision = 1; revision < 3; ++revision) {
    fill("k", 1);
    store_.write();
    store_.reopen();
    const ListPage page = state().list({.limit = 2}).value();
    EXPECT_EQ(page.items.at(0).revision, Revision(revision));
    EXPECT_EQ(page.items.at(1).version, store_.get(key("k", 1)).value_or(Record()).version);
    EXPECT_EQ(state().list({.limit = 1, .at = before}).value().items.at(0).revision, Revision(0));
  }
}

TEST_F(Indexes, ACountShowsItsMoment) {
  fill("k", 100);
  const Timestamp before = now();
  remove("k", 0, 3);
  fill("later", 1);
  store_.write();
  EXPECT_EQ(state().count(before).value(), 100U);
  EXPECT_EQ(state().count(now()).value(), 98U);
}

TEST_F(Indexes, OnePageCountsALargeBucket) {
  constexpr int kKeys = 2 * kScanRowsMax;
  fill("b/", kKeys);
  derive(state());
  const std::string from = key("b/", 7);
  const ScanPage page =
      state()
          .scan({.bucket = "b", .limit = 1, .from = from, .only = ScanRequest::Only::kCount})
          .value();
  EXPECT_EQ(page.count, kKeys - 7U);
  EXPECT_EQ(page.cursor, "");
}

TEST_F(Indexes, BothHalvesOfASplitAnswerAtOnce) {
  fill("b/", 300);
  derive(state());
  StateMachine child = split(key("b/", 100));
  EXPECT_EQ(list(state(), "b").size(), 100U);
  EXPECT_EQ(list(child, "b").size(), 200U);
  EXPECT_EQ(state().count(kLatest).value(), 100U);
  EXPECT_EQ(child.count(kLatest).value(), 200U);
  EXPECT_TRUE(child.has_all_deadlines());
}

TEST_F(Indexes, AChildHasTheEarliestDeadlinesAtOnceAndTheOthersAfterItsWalk) {
  for (int i = 0; i < 200; ++i)
    run({.kind = kPut, .key = key("b/", i), .body = make_body([](auto& builder) {
                                              return keys::CreatePut(builder, 1'000'000);
                                            })});
  store_.write();
  StateMachine child = split(key("b/", 10));
  EXPECT_FALSE(child.has_all_deadlines());
  EXPECT_EQ(key_of(child.first_mortal({}, 1).value().at(0).position), key("b/", 10));
  derive(state());
  derive(child);
  EXPECT_EQ(child.first_mortal({}, 1000).value().size(), 190U);
  EXPECT_EQ(rows_of_kind(engine::RowKind::kMortal), 200U);
}

TEST_F(Indexes, AChildThatSharesTheRepliesEqualsOneThatReadsThem) {
  fill("b/", 100);
  StateMachine child = split(key("b/", 50));
  EXPECT_EQ(child.operation_records(), 100U);
  EXPECT_EQ(child.digest().value(),
            StateMachine::open(store_.engine(), child.descriptor()).value().digest().value());
}

TEST_F(Indexes, AReplicaThatLeavesTakesOnlyItsOwnNames) {
  fill("b/", 3000);
  const StateMachine child = split(key("b/", 100));
  std::string cursor;
  engine::WriteBatch batch;
  while (remove_shared_names(store_.engine(), child.descriptor(), cursor, batch).value()) continue;
  remove_state(child.descriptor(), batch);
  ASSERT_TRUE(store_.engine().write(batch));
  EXPECT_EQ(rows_of_kind(engine::RowKind::kLiveNames), 100U);
  EXPECT_EQ(list(state(), "").size(), 100U);
}

TEST_F(Indexes, AReplicaThatCrashesWhileItLeavesRebuildsItsNames) {
  fill("b/", 3000);
  const Descriptor leaving = split(key("b/", 100)).descriptor();
  std::string cursor;
  engine::WriteBatch first_step;
  ASSERT_TRUE(remove_shared_names(store_.engine(), leaving, cursor, first_step).value());
  ASSERT_TRUE(store_.engine().write(first_step));
  StateMachine child = StateMachine::open(store_.engine(), leaving).value();
  ASSERT_FALSE(child.list({.limit = 1}));
  derive(child);
  EXPECT_EQ(child.list({.limit = 1}).value().items.at(0).key, key("b/", 100));
  EXPECT_EQ(rows_of_kind(engine::RowKind::kLiveNames), 3000U);
}

TEST_F(Indexes, WritesOfAnOlderProgramMakeThemVoid) {
  fill("k", 50);
  store_.write();
  engine::WriteBatch older;
  std::string row, value;
  make_record_row(position_of("new"), Timestamp(1), store_.next_index(), 0, row);
  make_record_value({.revision = Revision(0)}, value);
  older.put(row, value);
  const std::string gone = position_of(key("k", 0));
  older.remove_range(rows_from(engine::RowKind::kRecord, gone),
                     rows_after(engine::RowKind::kRecord, gone));
  older.put(make_space_row(whole_space().id, "new"), {});
  older.put(make_derived_row(whole_space().id), {});
  older.set_applied({whole_space().id, {store_.next_index(), Term(1)}});
  ASSERT_TRUE(store_.engine().write(older));
  store_.reopen();
  EXPECT_EQ(state().list({.limit = 1}).error().code, ErrorCode::kUnavailable);
  derive(state());
  EXPECT_EQ(list(state(), "").size(), 50U);
  EXPECT_EQ(list(state(), "n"), Keys{"new"});
  EXPECT_EQ(state().count(kLatest).value(), 50U);
  EXPECT_EQ(rows_of_kind(engine::RowKind::kSpaces) + rows_of_kind(engine::RowKind::kDerived), 0U);
}

TEST(SharedOperations, EachHalfEvictsAndAppendsAlone) {
  const auto append = [](OperationTable& table, uint64_t number) {
    table.append({.sequence = number,
                  .stamp = Watermark(number),
                  .reply = {.outcome = Outcome::kUnfit, .body = std::to_string(number)}});
  };
  OperationTable parent(1), child(2);
  for (uint64_t i = 1; i <= 40; ++i) {
    append(parent, i);
    if (i % 2 == 0) child.inherit(*parent.share());
  }
  append(child, 41);
  for (int i = 0; i < 35; ++i) parent.evict_oldest();
  EXPECT_EQ(parent.oldest_stamp(), Watermark(36));
  EXPECT_FALSE(parent.find(0, 35));
  EXPECT_FALSE(parent.find(0, 41));
  for (uint64_t i = 1; i <= 41; ++i)
    EXPECT_EQ(child.find(0, i).value_or(Reply()).body, std::to_string(i));
}

TEST(HeadPool, ABusyCacheTakesTheRoomOfAnIdleOne) {
  const auto pool = std::make_shared<HeadPool>(HeadPool::Limits{.entries = 10});
  {
    HeadCache idle(pool), busy(pool);
    idle.write("pinned", {});
    for (int i = 0; i < 9; ++i) idle.add(std::to_string(i), {});
    for (int i = 0; i < 20; ++i) busy.add(std::to_string(i), {});
    EXPECT_EQ(idle.entries(), 1U);
    EXPECT_EQ(busy.entries(), 9U);
  }
  EXPECT_EQ(pool->bytes(), 0U);
}

}  // namespace
}  // namespace kahuna::partition
