#include "kahuna/node/balancer/ledger.h"

#include <gtest/gtest.h>

#include "kahuna/partition/format/position.h"

namespace kahuna::node {
namespace {

TEST(Ledger, RecordsAChildBeforeItsParentAndNeverAnAbsorbedPartition) {
  partition::Map map(partition::founding_descriptors(2));
  const partition::Descriptor left = map[1], right = map[2], merged{left.id, 2, left.start, ""};
  EXPECT_EQ(when_to_record(map, right), Recording::kNever);
  EXPECT_EQ(when_to_record(map, merged), Recording::kNow);
  map.learn(merged);

  const std::string at = partition::position_of_hash(5);
  const partition::Descriptor parent{left.id, 3, left.start, at}, child{PartitionId(3), 3, at, ""};
  EXPECT_EQ(when_to_record(map, parent), Recording::kLater);
  EXPECT_EQ(when_to_record(map, child), Recording::kNow);
  map.learn(child);
  EXPECT_EQ(when_to_record(map, parent), Recording::kNow);
  map.learn(parent);
  for (const auto& old : {left, right, merged, parent, child})
    EXPECT_EQ(when_to_record(map, old), Recording::kNever);
}

TEST(Ledger, PinsEndAndAreBounded) {
  Orders orders;
  const WallTime now;
  for (uint64_t id = 1; id <= Orders::kPinsMax + 1; ++id)
    orders.pin(PartitionId(id), Pin::kLeader, now, Duration::seconds(int64_t(id)));
  EXPECT_FALSE(orders.is_pinned(PartitionId(1), Pin::kLeader, now));
  EXPECT_TRUE(orders.is_pinned(PartitionId(2), Pin::kLeader, now));
  EXPECT_FALSE(orders.is_pinned(PartitionId(2), Pin::kStart, now));
  EXPECT_FALSE(orders.is_pinned(PartitionId(2), Pin::kLeader, now + Duration::seconds(2)));
}

}  // namespace
}  // namespace kahuna::node
