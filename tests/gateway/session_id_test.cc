#include "kahuna/gateway/compat/session_id.h"

#include <gtest/gtest.h>

#include <bit>

#include "runtime/levels.h"

namespace kahuna::gateway::compat {
namespace {

constexpr int64_t kMs = 1'760'000'000'123;

TEST(SessionId, HasTheStartWatermarkOfItsOperation) {
  for (const uint64_t known : {uint64_t{0}, uint64_t{1}, (uint64_t{1} << 36) - 1}) {
    const Moment id = make_session_id(4095, kMs, kSessionsAtOnceMax, Watermark(known));
    EXPECT_EQ(operation_of(id, "key").birth, Watermark(known));
    EXPECT_GT(id.node, 0);
  }
}

// An operation may be dated older than it is, and never younger: then it could be carried out twice.
TEST(SessionId, RoundsALateStartWatermarkDown) {
  for (int bits = 36; bits <= 61; ++bits)
    for (const uint64_t known : {uint64_t{1} << (bits - 1), (uint64_t{1} << bits) - 1}) {
      const Moment id = make_session_id(1, kMs, 1, Watermark(known));
      const uint64_t start_watermark = operation_of(id, "key").birth.value();
      EXPECT_LE(start_watermark, known);
      EXPECT_LT(known - start_watermark, uint64_t{1} << (bits - 36));
    }
}

TEST(SessionId, EachMemberHasItsOwnNumber) {
  const std::vector members{NodeId(4094), NodeId(7), NodeId(4094 + 4095), NodeId(4095)};
  EXPECT_EQ(member_numbers(members, kMemberNumbersLevel), (std::vector{4095, 8, 1, 2}));
  EXPECT_EQ(member_numbers(members, SemanticLevel(12)), (std::vector{4095, 8, 4095, 1}));
}

TEST(SessionId, IsFoundByItsLocks) {
  const Moment id = make_session_id(17, kMs, 3, Watermark(123'456'789));
  const OperationId operation = operation_of(id, "key");
  EXPECT_EQ(node_of(id), 17);
  EXPECT_EQ(id.ms, kMs);
  EXPECT_EQ(session_of(number_of(id), operation.client), id);
}

TEST(SessionId, NamesAnotherOperationForAnotherSession) {
  const Moment id = make_session_id(17, kMs, 3, Watermark(5));
  const OperationId operation = operation_of(id, "key");
  EXPECT_EQ(operation_of(id, "key"), operation);
  EXPECT_NE(operation_of(id, "other key"), operation);
  EXPECT_NE(operation_of(make_session_id(17, kMs, 4, Watermark(5)), "key"), operation);
  EXPECT_NE(operation_of(make_session_id(17, kMs, 3, Watermark(6)), "key"), operation);
}

}  // namespace
}  // namespace kahuna::gateway::compat
