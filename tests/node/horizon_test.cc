// How far back versions are kept, with a replica of meta that applies at once and is flushed when the
// test says so.
#include "kahuna/node/clock/horizon.h"

#include <gtest/gtest.h>

#include "kahuna/engine/memory_engine.h"
#include "kahuna/partition/format/map.h"
#include "kahuna/txn/timeline.h"
#include "runtime/check.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

constexpr uint64_t kBegins = 2'000'000'000'000;  // milliseconds

class HorizonTest : public testing::Test, public Meta, public Horizon::Hooks {
 protected:
  HorizonTest() : engine_(engine::make_volatile_engine(turns_)) {
    auto state = partition::StateMachine::open(*engine_, partition::founding_descriptors(1)[0], {});
    CHECK(state.has_value());
    meta_ = std::make_unique<partition::StateMachine>(std::move(*state));
    horizon_.open(*engine_);
  }

  partition::StateMachine* state() const override { return meta_.get(); }
  void failed(const Error&) override { FAIL(); }
  bool leads() const override { return true; }
  void visit_unapplied(const std::function<void(const raft::Entry&)>& /*visit*/) const override {}
  Watermark watermark() const override { return {}; }
  Result<> propose(partition::Command command, Partitions::Written done) override {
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
  void set_horizon(Timestamp horizon) override { readable_from_ = horizon; }
  void flush_meta() override {}
  Index meta_flushed() const override { return flushed_; }
  void request_timestamp(Time) override {}

  void move(uint64_t seconds) {
    horizon_.move(txn::timestamp_of(kBegins + seconds * 1000));
    ASSERT_TRUE(turns_.settle());
  }
  // Seconds since the beginning.
  int64_t kept_since() const {
    const auto millis = static_cast<int64_t>(txn::millis_of(engine_->kept().horizon));
    return (millis - static_cast<int64_t>(kBegins)) / 1000;
  }

  node_test::ManualHost turns_;
  std::unique_ptr<engine::Engine> engine_;
  std::unique_ptr<partition::StateMachine> meta_;
  Index next_ = raft::kFoundingBase.index.next(), flushed_ = raft::kFoundingBase.index;
  Timestamp readable_from_;
  Horizon horizon_{turns_.host(), *this, *this, Duration::seconds(600), 16};
};

TEST_F(HorizonTest, IsUsedOnceItIsFlushed) {
  move(1000);
  horizon_.update();
  EXPECT_LT(kept_since(), 0);
  flushed_ = next_;
  horizon_.update();
  EXPECT_EQ(kept_since(), 400);
  EXPECT_EQ(readable_from_, engine_->kept().horizon);
}

// Each record comes before the one ahead of it is flushed.
TEST_F(HorizonTest, MovesAlthoughRecordsComeFasterThanFlushes) {
  for (uint64_t seconds = 1000; seconds < 3000; seconds += 100) {
    const Index before = next_;
    move(seconds);
    flushed_ = before;
    horizon_.update();
  }
  EXPECT_GE(kept_since(), 2000);
}

TEST_F(HorizonTest, StaysWhereASnapshotIsHeld) {
  partition::Command hold;
  hold.key = std::string(kHoldPrefix) + "backup";
  hold.value = std::to_string(txn::timestamp_of(kBegins + 500'000).value());
  hold.operation = {7, 1, {}};
  ASSERT_TRUE(propose(std::move(hold), [](const auto& reply) { EXPECT_TRUE(reply); }).has_value());
  ASSERT_TRUE(turns_.settle());
  for (uint64_t seconds = 1000; seconds < 3000; seconds += 100) {
    move(seconds);
    flushed_ = next_;
    horizon_.update();
  }
  EXPECT_EQ(kept_since(), 500);
}

TEST_F(HorizonTest, RefusesAHoldOfATimeThatItHasPassed) {
  const auto hold = [this](uint64_t seconds, bool needs_all = true) {
    Request request;
    request.command.key = "audit";
    request.command.body = make_body([&](auto& builder) {
      return keys::CreateHold(builder, txn::timestamp_of(kBegins + (seconds * 1000)).value(), 1000,
                              /*renews=*/false, needs_all);
    });
    return horizon_.hold_command(request);
  };
  move(1000);
  EXPECT_TRUE(hold(400));
  EXPECT_TRUE(hold(399, /*needs_all=*/false));
  const auto late = hold(399);
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().reason, Reason::kVersionsNotKept);
}

}  // namespace
}  // namespace kahuna::node
