// How a node learns which partitions there are.
#include "kahuna/node/cluster/partition_map.h"

#include <gtest/gtest.h>

#include <map>

#include "kahuna/engine/memory_engine.h"
#include "kahuna/partition/format/position.h"
#include "runtime/check.h"
#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

class PartitionMapTest : public testing::Test, public Meta {
 protected:
  PartitionMapTest() : engine_(engine::make_volatile_engine(turns_)) {
    auto opened = partition::StateMachine::open(*engine_, partition::founding_descriptors(1)[0]);
    CHECK(opened.has_value());
    meta_ = std::make_unique<partition::StateMachine>(*std::move(opened));
  }
  partition::StateMachine* state() const override { return meta_.get(); }
  void failed(const Error&) override {}
  bool leads() const override { return true; }
  void visit_unapplied(const std::function<void(const raft::Entry&)>&) const override {}
  Result<> propose(partition::Command, Partitions::Written) override { return {}; }
  Watermark watermark() const override { return {}; }

  void record(const std::string& key, const std::string& value) {
    partition::Command command;
    command.operation = {1, next_.value(), {}};
    command.key = key;
    command.value = value;
    ASSERT_TRUE(meta_->apply({.index = next_,
                              .term = Term(1),
                              .kind = raft::EntryKind::kCommand,
                              .payload = partition::encode(command)}));
    next_ = next_.next();
  }
  std::vector<PartitionId> describe(uint64_t id, uint64_t generation, std::string_view start,
                                    const std::string& end) {
    const std::string key = PartitionMap::key_of(PartitionId(id));
    record(key, PartitionMap::encode(
                    {{PartitionId(id), generation, std::string(start), end}, {NodeId(7)}}));
    return map_.read(key).value();
  }
  PartitionId owner(const std::string& key) const {
    return map_.map().owner_of(partition::position_of(key)).id;
  }

  node_test::ManualHost turns_;
  std::unique_ptr<engine::Engine> engine_;
  std::unique_ptr<partition::StateMachine> meta_;
  Index next_ = raft::kFoundingBase.index.next();
  PartitionMap map_{*this};
};

TEST_F(PartitionMapTest, KeepsTheFoundingMapWithoutARecordInMeta) {
  EXPECT_TRUE(map_.map().empty());
  map_.open({.partitions = 3});
  EXPECT_EQ(map_.map(), partition::Map(partition::founding_descriptors(3)));
}

TEST_F(PartitionMapTest, LearnsOfPartitionsThatCameLater) {
  map_.open({.partitions = 1});
  EXPECT_EQ(owner("a/m"), PartitionId(1));
  describe(2, 2, partition::boundary_before("a/m"), "");
  EXPECT_EQ(owner("a/l"), PartitionId(1));
  EXPECT_EQ(owner("a/m"), PartitionId(2)) << "a boundary belongs to the right";
  describe(3, 3, partition::boundary_before("a/x"), "");
  EXPECT_EQ(owner("a/n"), PartitionId(2));
  EXPECT_EQ(owner("a/x"), PartitionId(3));
  // A node that starts later finds the same.
  PartitionMap again(*this);
  again.open({.partitions = 1});
  ASSERT_TRUE(again.read({}));
  EXPECT_EQ(again.map(), map_.map());
}

TEST_F(PartitionMapTest, ForgetsAPartitionThatWasAbsorbed) {
  map_.open({.partitions = 2});
  EXPECT_EQ(describe(1, 2, partition::user_positions(), ""),
            (std::vector{PartitionId(2), PartitionId(1)}));
  EXPECT_EQ(map_.record(PartitionId(2)), nullptr);
  EXPECT_EQ(map_.record(PartitionId(1))->replicas, std::vector{NodeId(7)});
  EXPECT_EQ(map_.map().size(), 2u);
}

}  // namespace
}  // namespace kahuna::node
