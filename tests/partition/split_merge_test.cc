// Splits and merges of state machines that share one engine, and the map that learns of them.
#include "kahuna/partition/state/split_merge.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/derived.h"
#include "kahuna/partition/indexes/middle.h"
#include "kahuna/partition/indexes/operation_merge.h"
#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "tests/partition/noted_commit.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

class SplitMerge : public testing::Test {
 protected:
  Result<Reply> offer(StateMachine& state, const Command& command, uint64_t now = 0) {
    return state.apply({.index = std::max(state.applied().index, raft::kFoundingBase.index).next(),
                        .term = Term(2),
                        .kind = raft::EntryKind::kCommand,
                        .level = level_,
                        .payload = encode(command, LogTime(now))});
  }
  Reply run(StateMachine& state, const Command& command, uint64_t now = 0) {
    Reply reply = offer(state, command, now).value();
    engine::WriteBatch batch;
    state.collect(batch);
    EXPECT_TRUE(store_.engine().write(batch));
    state.saved();
    return reply;
  }
  StateMachine reopened(uint64_t id) {
    return StateMachine::open(store_.engine(),
                              stored_descriptor(store_.engine(), {PartitionId(id)}).value())
        .value();
  }
  StateMachine split_at(std::string_view key, uint64_t child) {
    const Command split =
        split_command({left().descriptor().generation, PartitionId(child), boundary_before(key)});
    EXPECT_EQ(run(left(), split).outcome, Outcome::kDone);
    return reopened(child);
  }
  Command freeze(StateMachine& right, size_t bytes_max = kValueBytesMax) {
    EXPECT_EQ(run(right, freeze_command(left().descriptor(), right.descriptor())).outcome,
              Outcome::kDone);
    return {
        .kind = kAbsorb, .heard = Timestamp(1000), .body = right.frozen_content(bytes_max).value()};
  }
  void merge(StateMachine& right, const Command& absorb, uint64_t now = 0) {
    engine::WriteBatch batch;
    remove_state(right.descriptor(), batch);
    ASSERT_TRUE(store_.engine().write(batch));
    ASSERT_EQ(run(left(), absorb, now).outcome, Outcome::kDone);
  }
  StateMachine& left() { return store_.machine(); }

  TestReplica store_;
  SemanticLevel level_ = kSplitMergeLevel;
};

TEST_F(SplitMerge, SplitGivesTheChildItsKeysAndAllReplies) {
  ASSERT_TRUE(offer(left(), set_command("b/a", "left", 1)));
  ASSERT_TRUE(offer(left(), set_command("b/m", "right", 2)));
  StateMachine child = split_at("b/m", 2);
  EXPECT_EQ(child.applied(), (raft::LogPosition{left().applied().index, Term(1)}));
  EXPECT_EQ(child.get("b/m").value()->value, "right");
  EXPECT_EQ(child.get("b/a").error().code, ErrorCode::kWrongPartition);
  EXPECT_EQ(run(left(), set_command("b/m", "late", 3)).outcome, Outcome::kOutOfRange);
  EXPECT_TRUE(run(child, set_command("b/m", "right", 2)).replayed);
  EXPECT_EQ(reopened(1).digest().value(), left().digest().value());
}

TEST_F(SplitMerge, SplitThatArrivesAgainChangesNothing) {
  split_at("b/m", 2);
  EXPECT_EQ(run(left(), split_command({1, PartitionId(2), boundary_before("b/c")})).outcome,
            Outcome::kNotSet);
  EXPECT_EQ(left().descriptor().end, boundary_before("b/m"));
}

TEST_F(SplitMerge, EntryWaitsWhileItsRangeIsHeld) {
  left().confirm_before_range_changes([](const Descriptor&) { return false; });
  const Hash128 before = left().digest().value();
  EXPECT_EQ(
      offer(left(), split_command({1, PartitionId(2), boundary_before("b/m")}), 50).error().code,
      ErrorCode::kInUse);
  EXPECT_EQ(left().digest().value(), before);
}

TEST_F(SplitMerge, MergeBringsHistoryAndTheTimeThatIsLeft) {
  run(left(), set_command("b/m", "first", 1));
  StateMachine right = split_at("b/m", 2);
  run(right, set_command("b/m", "second", 2), 100);
  Command extend = set_command("b/m", "", 3);
  extend.kind = CommandKind(18);
  extend.body = make_body([](auto& builder) { return keys::CreateExtend(builder, 500); });
  run(right, extend, 100);
  const Command absorb = freeze(right);
  EXPECT_EQ(run(right, set_command("b/m", "frozen", 4)).outcome, Outcome::kOutOfRange);
  EXPECT_TRUE(reopened(2).is_frozen());
  merge(right, absorb, 9000);

  EXPECT_EQ(left().get("b/m").value()->value, "second");
  EXPECT_EQ(left().get("b/m").value()->fields.deadline, LogTime(9501));
  EXPECT_EQ(left().history("b/m", Revision(0), 1).value().at(0).record.value, "first");
  EXPECT_EQ(run(left(), set_command("b/m", "second", 2)).outcome, Outcome::kTooOld);
  EXPECT_EQ(reopened(1).digest().value(), left().digest().value());
}

TEST_F(SplitMerge, IdentityOfAnExpiringKeyOutlastsSplitsAndMerges) {
  // The row of this merge has the format of level 4.
  StateMachine old = split_at("b/x", 9);
  merge(old, freeze(old));
  level_ = kDeadlineShiftLevel;
  const auto identity = [](StateMachine&& state) {
    return state.seen(position_of("b/m"), kLatest).value().identity;
  };
  const auto expire_in = [&](uint64_t ms) {
    Command extend = set_command("b/m", "", ms);
    extend.operation.birth = left().floor();
    extend.kind = kind_of(RequestKind::Extend);
    extend.body = make_body([&](auto& builder) { return keys::CreateExtend(builder, ms); });
    EXPECT_EQ(run(left(), extend).outcome, Outcome::kDone);
  };
  Command set = set_command("b/m", "v", 1);
  set.operation.birth = left().floor();
  run(left(), set);
  expire_in(90'000);
  const uint64_t first = identity(reopened(1));
  uint64_t child = 1;
  for (const char* boundary : {"b/f", "b/m", "b/c"}) {
    StateMachine right = split_at(boundary, ++child);
    EXPECT_EQ(identity(reopened(child)), first);
    merge(right, freeze(right), child * 1000);
    EXPECT_EQ(identity(reopened(1)), first);
  }
  expire_in(80'000);
  EXPECT_NE(identity(reopened(1)), first);
}

TEST_F(SplitMerge, ChainsOfSplitsAndMergesKeepAllReplies) {
  level_ = kMergedOperationsLevel;
  std::vector<std::pair<Command, Reply>> done;
  const auto write = [&](StateMachine& state, const std::string& key) {
    const Command command = set_command(key, "v", done.size() + 1);
    done.emplace_back(command, run(state, command));
    EXPECT_EQ(done.back().second.outcome, Outcome::kDone) << "an unused id is not too old";
  };
  for (uint64_t child = 2; child < 5; ++child) {
    StateMachine right = split_at("b/m", child);
    for (int i = 0; i < 3; ++i) {  // both sides draw the same stamps
      write(left(), "b/a");
      write(right, "b/z");
    }
    merge(right, freeze(right));
    EXPECT_EQ(left().operation_records(), done.size());
    EXPECT_EQ(reopened(1).digest().value(), left().digest().value());
  }
  for (const auto& [command, first] : done) {
    const Reply again = run(left(), command);
    EXPECT_TRUE(again.replayed);
    EXPECT_EQ(std::tie(again.revision, again.version), std::tie(first.revision, first.version));
  }
}

TEST_F(SplitMerge, LongRepliesFollowTheirAnchors) {
  level_ = kKeptRepliesLevel;
  const std::string reply(5000, 'r');
  ASSERT_TRUE(offer(left(), noted_commit("b/z", 1, reply)));
  StateMachine right = split_at("b/m", 2);
  EXPECT_EQ(run(right, noted_commit("b/z", 1, "other")).body, reply);
  merge(right, freeze(right), 900'000);
  EXPECT_EQ(reopened(1).executed({7, 1}, "b/z")->body, reply);
}

TEST_F(SplitMerge, MergeWaitsForRecentRepliesThatDoNotFit) {
  level_ = kKeptRepliesLevel;
  StateMachine right = split_at("b/m", 2);
  for (uint64_t n = 1; n <= 1000; ++n) run(right, delete_command("b/z", n));
  const uint64_t generation = left().descriptor().generation;
  EXPECT_EQ(run(left(), freeze(right, 2000)).outcome, Outcome::kNotSet);
  run(right, unfreeze_command(generation), 2 * kReplyKeptMs);
  merge(right, freeze(right, 2000));
}

TEST_F(SplitMerge, MergeCarriesTheGapsOfAHotKey) {
  level_ = kUniqueVersionsLevel;
  StateMachine right = split_at("b/m", 2);
  const auto version = [](uint64_t n) { return Timestamp(kTimelineBegins.value() + (2 * n) + 1); };
  for (uint64_t n = 0; n < 60; ++n) {
    Command set = set_command("b/z", std::string(10'000, 'v'), n + 1);
    set.heard = version(n);
    ASSERT_TRUE(offer(right, set));
  }
  merge(right, freeze(right));
  EXPECT_EQ(left().get("b/z", version(5)).error().code, ErrorCode::kInvalid);
  EXPECT_EQ(left().get("b/z", version(58)).value()->revision, Revision(58));
  EXPECT_EQ(left().count(kLatest).value(), 1U);
}

RC_GTEST_PROP(MergedOperations, AreRememberedOrBelowTheFloor, ()) {
  std::array<OperationTable, 2> sides;
  std::vector<OperationRow> all;
  for (OperationTable& side : sides)
    for (uint64_t stamp = 1; stamp < 30; stamp += *rc::gen::inRange<uint64_t>(1, 5)) {
      all.push_back({*rc::gen::arbitrary<uint64_t>(),
                     all.size(),
                     Watermark(stamp),
                     {.outcome = Outcome::kNotSet, .body = std::string(stamp, 'x')}});
      side.append(all.back());
    }
  const std::string packed = pack_operations(sides[1], {}, *rc::gen::inRange<size_t>(0, 2000));
  const size_t records_max = *rc::gen::inRange<size_t>(1, 70);
  const Watermark floor =
      merge_operations(sides[0], {}, unpack_operations(packed).value(), records_max);
  RC_ASSERT(sides[0].size() <= records_max);
  for (const OperationRow& row : all)
    if (row.stamp > floor)
      RC_ASSERT(sides[0].find(row.client, row.sequence).value().body == row.reply.body);
  RC_ASSERT(!unpack_operations(packed.substr(0, packed.size() - 1)));
}

TEST(SharedOperation, KeepsItsHigherStampInAMerge) {
  OperationTable table;
  table.append({1, 1, Watermark(1), {.outcome = Outcome::kDone}});
  table.append({1, 2, Watermark(2), {.outcome = Outcome::kDone}});
  const CarriedOperations theirs{.records = {{1, 1, Watermark(3), {.outcome = Outcome::kDone}}}};
  EXPECT_EQ(merge_operations(table, {}, theirs, 1), Watermark(2));
  EXPECT_TRUE(table.find(1, 1).has_value());
}

TEST_F(SplitMerge, MergeIsRememberedThroughLaterSplits) {
  StateMachine right = split_at("b/m", 2);
  const Command absorb = freeze(right);
  merge(right, absorb);
  StateMachine successor = split_at("b/c", 3);
  EXPECT_EQ(run(left(), absorb).outcome, Outcome::kOutOfRange);
  EXPECT_EQ(run(successor, absorb).outcome, Outcome::kDone);
  EXPECT_EQ(successor.range_change(), nullptr);
}

TEST_F(SplitMerge, CancelledMergeRefusesTheContentOfAnotherLeader) {
  StateMachine right = split_at("b/m", 2);
  const uint64_t generation = left().descriptor().generation;
  EXPECT_EQ(run(left(), freeze(right, /*bytes_max=*/1)).outcome, Outcome::kNotSet);
  EXPECT_EQ(
      run(left(), {.kind = kAbsorb, .body = right.frozen_content(kValueBytesMax).value()}).outcome,
      Outcome::kNotSet);
  EXPECT_EQ(run(right, unfreeze_command(generation)).outcome, Outcome::kDone);
  freeze(right);
  EXPECT_EQ(run(right, unfreeze_command(generation)).outcome, Outcome::kNotSet)
      << "it ends no later freeze";
}

TEST_F(SplitMerge, MiddleOfOneBucketHalvesItsKeys) {
  run(left(), set_command("users/1000", "x", 1));
  EXPECT_EQ(middle_of_bytes(store_.engine(), left().descriptor()).value(), "");
  for (uint64_t i = 1001; i < 1200; ++i)
    run(left(), set_command("users/" + std::to_string(i), "x", i));
  const std::string at = middle_of_bytes(store_.engine(), left().descriptor()).value();
  EXPECT_GE(at, boundary_before("users/1098"));
  EXPECT_LE(at, boundary_before("users/1102"));
}

TEST(Boundaries, KeepASequenceWithItsIdempotencyRecords) {
  const std::string sequence = boundary_before("__kahuna:~seq:shop/orders");
  EXPECT_TRUE(is_boundary(sequence));
  EXPECT_FALSE(is_boundary(sequence + std::string("\0\3word", 6)));
  EXPECT_TRUE(is_boundary(boundary_before(std::string("a/b\0c", 5))));
}

TEST(MiddleOfLoad, KeepsBucketsWholeAndLeavesAHotKeyAlone) {
  std::vector<std::string> keys(20, "hot/key");
  keys.emplace_back("hot/other");
  EXPECT_EQ(middle_of_load(keys, whole_space()), "");
  EXPECT_EQ(middle_of_load({"a/1", "a/2", "a/3", "b/1"}, whole_space()),
            std::max(boundary_before("a/"), boundary_before("b/")));
  EXPECT_EQ(middle_of_load({"a/1", "a/2", "a/3", "a/4"}, whole_space()), boundary_before("a/3"));
}

RC_GTEST_PROP(MapOfPartitions, LearnsTheTruthInAnyOrder, ()) {
  std::vector<Descriptor> truth = founding_descriptors(2), past;
  const uint64_t steps = *rc::gen::inRange<uint64_t>(0, 40);
  for (uint64_t step = 0; step < steps; ++step) {
    const std::string at =
        position_of_hash(*rc::gen::resize(100, rc::gen::inRange<uint64_t>(1, 8)) << 61);
    const auto owner =
        std::ranges::find_if(truth, [&](const Descriptor& each) { return each.contains(at); });
    past.push_back(*owner);
    if (owner->start != at) {
      const Descriptor child{PartitionId(step + 3), ++owner->generation, at,
                             std::exchange(owner->end, at)};
      truth.insert(std::next(owner), child);
      continue;
    }
    Descriptor& left = *std::prev(owner);
    past.push_back(left);
    left.generation = std::max(left.generation, owner->generation) + 1;
    left.end = owner->end;
    truth.erase(owner);
  }
  std::erase_if(past, [](const Descriptor&) { return *rc::gen::arbitrary<bool>(); });
  past.insert(past.end(), truth.begin(), truth.end());
  Map map(founding_descriptors(2));
  while (!past.empty()) {
    std::swap(past.back(), past[*rc::gen::resize(100, rc::gen::inRange<size_t>(0, past.size()))]);
    map.learn(past.back());
    past.pop_back();
    for (const Descriptor& living : truth) RC_ASSERT(!map.is_absorbed(living));
  }
  RC_ASSERT(std::ranges::equal(map, truth));
}

}  // namespace
}  // namespace kahuna::partition
