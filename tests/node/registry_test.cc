// What meta records about the cluster, with a replica of meta that applies at once.
#include "kahuna/node/cluster/registry.h"

#include <gtest/gtest.h>

#include "kahuna/engine/memory_engine.h"
#include "kahuna/partition/format/map.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/rows.h"
#include "runtime/check.h"
#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

using node_test::ManualHost;

class RegistryTest : public testing::Test, public Meta, public Registry::Hooks {
 protected:
  void open(size_t operation_records_max) {
    engine_ = engine::make_volatile_engine(turns_);
    auto state = partition::StateMachine::open(*engine_, partition::founding_descriptors(1)[0],
                                               {.operation_records_max = operation_records_max, .reply_kept_ms = 0});
    CHECK(state.has_value());
    meta_ = std::make_unique<partition::StateMachine>(std::move(*state));
    registry_.open(NodeId(1), {{1, 11}}, "founding", founded_);
  }
  partition::StateMachine* state() const override { return meta_.get(); }
  void failed(const Error&) override { ++failures_; }
  bool leads() const override { return leads_; }
  void visit_unapplied(const std::function<void(const raft::Entry&)>& visit) const override {
    for (const raft::Entry& entry : unapplied_) visit(entry);
  }
  Watermark watermark() const override { return {}; }  // no client ever wrote
  Result<> propose(partition::Command command, Partitions::Written done) override {
    ++proposals_;
    command.heard = heard_;
    turns_.post([this, command, done = std::move(done)]() mutable {
      auto reply = meta_->apply({.index = next_,
                                 .term = Term(1),
                                 .kind = raft::EntryKind::kCommand,
                                 .payload = partition::encode(command)});
      next_ = next_.next();
      done(std::move(reply));
    });
    return {};
  }

  ManualHost turns_;
  std::unique_ptr<engine::Engine> engine_;
  std::unique_ptr<partition::StateMachine> meta_;
  Registry registry_{turns_.host(), *this, *this};
  Index next_ = raft::kFoundingBase.index.next();
  Timestamp heard_;
  SemanticLevel founded_ = kOldestLiveLevel;
  bool leads_ = true;
  size_t proposals_ = 0, failures_ = 0;
  std::vector<raft::Entry> unapplied_;
};

TEST_F(RegistryTest, RecordsTheFoundingAndBoots) {
  open(partition::kOperationRecordsMax);
  registry_.heard(NodeId(2), {{4, 44}});
  ASSERT_TRUE(turns_.settle());
  EXPECT_EQ(proposals_, 3u);
  EXPECT_EQ((*registry_.recorded(NodeId(2)))->number, 4u);
}

TEST_F(RegistryTest, PausesAfterARefusedCommand) {
  heard_ = Timestamp(UINT64_MAX);
  open(partition::kOperationRecordsMax);
  ASSERT_TRUE(turns_.settle());
  EXPECT_EQ(proposals_, 1u);
  heard_ = {};
  turns_.advance(Registry::kRetry);
  ASSERT_TRUE(turns_.settle());
  EXPECT_TRUE(registry_.recorded(NodeId(1))->has_value());
}

TEST_F(RegistryTest, RefusesEarlierBootsAndCopies) {
  open(partition::kOperationRecordsMax);
  registry_.heard(NodeId(2), {{4, 44}});
  ASSERT_TRUE(turns_.settle());
  EXPECT_FALSE(registry_.judge(NodeId(2), "n2", {{3, 33}}));
  EXPECT_FALSE(registry_.judge(NodeId(2), "n2", {{4, 45}}));
  EXPECT_TRUE(registry_.judge(NodeId(2), "n2", {{4, 44}}));
  EXPECT_TRUE(registry_.judge(NodeId(2), "n2", {{5, 55}}));
}

// A directory rolled back to boot 3 boots again and again where nobody hears it: no number that it
// reaches makes it one that has been in boot 4.
TEST_F(RegistryTest, RefusesARolledBackDirectoryHoweverOftenItBoots) {
  open(partition::kOperationRecordsMax);
  registry_.heard(NodeId(2), {{3, 33}, {4, 44}});
  ASSERT_TRUE(turns_.settle());
  EXPECT_FALSE(registry_.judge(NodeId(2), "n2", {{3, 33}, {4, 45}, {5, 55}, {6, 66}}));
  EXPECT_FALSE(registry_.judge(NodeId(2), "n2", {{3, 33}, {5, 55}}));
  EXPECT_TRUE(registry_.judge(NodeId(2), "n2", {{3, 33}, {4, 44}, {5, 55}, {6, 66}}));
  EXPECT_TRUE(registry_.judge(NodeId(2), "n2", {{4, 0}, {5, 55}}))
      << "an older directory did not keep the nonce";
  EXPECT_TRUE(registry_.judge(NodeId(2), "n2", {{5, 56}, {6, 67}}))
      << "this node's meta may be behind";
}

// A record that is in the log, and is not known to be committed, is proof enough that somebody met
// that boot.
TEST_F(RegistryTest, JudgesByTheLogAsWell) {
  open(partition::kOperationRecordsMax);
  ASSERT_TRUE(turns_.settle());
  partition::Command command;
  command.kind = partition::CommandKind::kSet;
  command.key = "__kahuna:boot/2";
  command.value = "4 44";
  command.operation = {7, 1, Watermark(1)};
  unapplied_.push_back({.index = next_,
                        .term = Term(1),
                        .kind = raft::EntryKind::kCommand,
                        .payload = partition::encode(command)});
  EXPECT_FALSE(registry_.judge(NodeId(2), "n2", {{3, 33}, {4, 45}, {5, 55}}));
  EXPECT_TRUE(registry_.judge(NodeId(2), "n2", {{3, 33}, {4, 44}, {5, 55}}));
  EXPECT_TRUE(registry_.judge(NodeId(3), "n3", {{1, 11}}));
}

// Met while this node did not know better yet, it is not recorded once it does.
TEST_F(RegistryTest, RecordsNobodyWhoContradictsTheRecord) {
  open(partition::kOperationRecordsMax);
  registry_.heard(NodeId(2), {{3, 33}, {4, 44}});
  ASSERT_TRUE(turns_.settle());
  registry_.heard(NodeId(2), {{3, 33}, {4, 45}, {5, 55}});
  ASSERT_TRUE(turns_.settle());
  EXPECT_EQ((*registry_.recorded(NodeId(2)))->number, 4u);
}

// Nobody else tells this node of a later stamp, and an operation born below the floor is refused.
TEST_F(RegistryTest, GoesOnWhenMetaForgetsItsOperationsAtOnce) {
  open(1);
  for (uint64_t node = 2; node < 9; ++node) registry_.heard(NodeId(node), {{1, node}});
  ASSERT_TRUE(turns_.settle());
  EXPECT_LE(proposals_, 2u * 9u);
  for (uint64_t node = 2; node < 9; ++node) EXPECT_TRUE(*registry_.recorded(NodeId(node)));
}

class RegistryHold : public RegistryTest {
 protected:
  void SetUp() override { open(partition::kOperationRecordsMax); }
  std::vector<NodeId> members() const override { return {NodeId(1), NodeId(2)}; }
  void upgrade_the_last_member(bool wants_hold) {
    registry_.set_wants_hold(NodeId(2), wants_hold);
    registry_.heard(NodeId(2), {{1, 21}}, kCurrentSemanticLevel);
    registry_.update();
    ASSERT_TRUE(turns_.settle());
  }
  void change(std::string_view what) {
    auto command = registry_.change_hold(what);
    ASSERT_TRUE(command && *command);
    (*command)->operation = {7, 1, Watermark(1)};
    ASSERT_TRUE(propose(**command, [this](auto) { registry_.update(); }));
    ASSERT_TRUE(turns_.settle());
  }
};

TEST_F(RegistryHold, OutlastsTheFlagThatAskedForIt) {
  upgrade_the_last_member(/*wants_hold=*/true);
  upgrade_the_last_member(/*wants_hold=*/false);
  EXPECT_TRUE(registry_.is_held());
  EXPECT_EQ(registry_.level(), kOldestLiveLevel);
}

TEST_F(RegistryHold, NeedsNoFlag) {
  change("hold");
  upgrade_the_last_member(/*wants_hold=*/false);
  EXPECT_EQ(registry_.level(), kOldestLiveLevel);
}

TEST_F(RegistryHold, EndsWithAReleaseAlthoughTheFlagStays) {
  upgrade_the_last_member(/*wants_hold=*/true);
  change("release");
  EXPECT_FALSE(registry_.is_held());
  EXPECT_EQ(registry_.level(), kCurrentSemanticLevel);
}

// Y5. The second member never answers.
class RegistryFloor : public RegistryTest {
 protected:
  std::vector<NodeId> members() const override { return {NodeId(1), NodeId(2)}; }
  // Returns the record after the leader's work. An empty `stored` is a cluster that has none.
  std::string raise(const std::string& stored) {
    founded_ = SemanticLevel(5);
    leads_ = false;
    open(partition::kOperationRecordsMax);
    if (!stored.empty()) {
      EXPECT_TRUE(propose({.operation = {7, 1, Watermark(1)}, .key = kLevelKey, .value = stored},
                          [](auto) {}));
    }
    EXPECT_TRUE(turns_.settle());
    EXPECT_EQ(registry_.level(), kOldestLiveLevel);
    EXPECT_FALSE(registry_.has_recorded_floor());
    leads_ = true;
    registry_.update();
    EXPECT_TRUE(turns_.settle());
    EXPECT_TRUE(registry_.has_recorded_floor());
    return read(kLevelKey).value().value().value;
  }
};

TEST_F(RegistryFloor, IsRecordedForAClusterWithoutARecord) {
  EXPECT_EQ(raise(""), "12");
}

TEST_F(RegistryFloor, IsRecordedWithoutTheOtherMembers) {
  EXPECT_EQ(raise("8 released 11"), "12");
}

TEST_F(RegistryFloor, KeepsAHold) {
  EXPECT_EQ(raise("11 held"), "12 held");
}

class RegistryDamage : public RegistryTest {
 protected:
  // That of node 9.
  void open_with_a_damaged_record() {
    open(partition::kOperationRecordsMax);
    ASSERT_TRUE(turns_.settle());
    engine::WriteBatch damage;
    std::string row;
    partition::make_record_row(partition::position_of("__kahuna:boot/9"), Timestamp(1), Index(2), 0,
                               row);
    damage.put(row, "?");
    ASSERT_TRUE(engine_->write(damage).has_value());
  }
};

// What cannot be read is not the same as nothing: a node that was rolled back is not let in by it.
TEST_F(RegistryDamage, JudgesNobodyOfWhomTheRecordCannotBeRead) {
  open_with_a_damaged_record();
  auto judged = registry_.judge(NodeId(9), "n9", {{3, 33}});
  ASSERT_FALSE(judged.has_value());
  EXPECT_EQ(judged.error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(failures_, 1u);
  EXPECT_FALSE(registry_.recorded(NodeId(9)).has_value());
  EXPECT_TRUE(registry_.judge(NodeId(3), "n3", {{1, 11}}).has_value());
  const size_t proposals = proposals_;
  registry_.heard(NodeId(9), {{3, 33}});
  ASSERT_TRUE(turns_.settle());
  EXPECT_EQ(proposals_, proposals);  // nor is it recorded in the place of what is there
}

}  // namespace
}  // namespace kahuna::node
