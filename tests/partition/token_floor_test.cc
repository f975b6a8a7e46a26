// An import raises the fencing tokens of a running partition (state/token_floor.h).
#include "kahuna/partition/state/token_floor.h"

#include <gtest/gtest.h>

#include "kahuna/partition/format/restored.h"
#include "kahuna/partition/format/rows.h"
#include "schemas/body.h"
#include "schemas/locks_generated.h"
#include "schemas/tables.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

constexpr int64_t kRaisedFloor = kTokenFloorMin + 1000;

class TokenFloors : public ::testing::Test {
 protected:
  Reply run(Command command, SemanticLevel level = kCurrentSemanticLevel) {
    command.operation = {.client = 1, .sequence = ++commands_};
    return store_.stage(command, LogTime(commands_ * 10), level);
  }
  Reply raise(int64_t token, SemanticLevel level = kCurrentSemanticLevel) {
    return run({.kind = kTokenFloor, .body = encode_floor_raise({position_of("k"), token})}, level);
  }
  // The hold ends before the next command.
  int64_t take(const std::string& name) {
    std::string body = make_body([&](auto& builder) {
      return locks::CreateAcquire(builder, bytes_in(builder, "owner"), /*ttl_ms=*/1);
    });
    return run({.kind = kLock, .key = std::string(kLockPrefix) + name, .body = std::move(body)})
        .revision.value();
  }
  void restart() {
    store_.write();
    store_.reopen();
  }

 private:
  TestReplica store_;
  uint64_t commands_ = 0;
};

TEST_F(TokenFloors, KnownAndNewLocksGoOnAtTheFloorWhichNeverFalls) {
  EXPECT_EQ(take("known"), 0);
  raise(kRaisedFloor);
  raise(kTokenFloorMin);
  restart();
  EXPECT_EQ(take("known"), kRaisedFloor);
  EXPECT_EQ(take("known"), kRaisedFloor + 1);
  EXPECT_EQ(take("new"), kRaisedFloor);
}

TEST_F(TokenFloors, AnEarlierLevelAndAFloorOutOfBoundsAreRefused) {
  EXPECT_EQ(raise(kRaisedFloor, SemanticLevel(12)).outcome, Outcome::kRefused);
  EXPECT_EQ(raise(kTokenFloorMin - 1).outcome, Outcome::kRefused);
  EXPECT_EQ(raise(int64_t{1} << 53).outcome, Outcome::kRefused);
  EXPECT_EQ(take("new"), 0);
}

TEST(TokenFloorRow, OnlyAStateWithAFloorHasFormatSeven) {
  StateRow state{.level = kCurrentSemanticLevel, .import_epoch = 3};
  for (const auto& [floor, format] : {std::pair{int64_t{0}, 6}, {kRaisedFloor, 7}}) {
    state.token_floor = Revision(floor);
    std::string value;
    make_state_value(state, value);
    EXPECT_EQ(value[0], format);
    EXPECT_EQ(read_state_value(value), state);
    EXPECT_TRUE(is_newer_state_value(value, SemanticLevel(12)));
  }
}

}  // namespace
}  // namespace kahuna::partition
