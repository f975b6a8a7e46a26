#include "net/codec/silence.h"

#include <gtest/gtest.h>

#include "tests/client/memory_host.h"

namespace kahuna::codec {
namespace {

class SilenceTest : public ::testing::Test {
 protected:
  void pass(int64_t ms) { host_.advance(Duration::millis(ms)); }
  void await_ping() {
    const int before = pings_;
    silence_.on_request();
    for (int ms = 0; ms < 1000 && pings_ == before; ++ms) pass(1);
    ASSERT_EQ(pings_, before + 1);
  }

  testing::MemoryHost host_;
  int pings_ = 0, alarms_ = 0;
  Silence silence_{host_,
                   {.is_awaited = [] { return true; },
                    .ping = [this] { ++pings_; },
                    .on_silent = [this] { ++alarms_; }}};
};

TEST_F(SilenceTest, ABusyConnectionCarriesNoPings) {
  for (int i = 0; i < 100; ++i) {
    silence_.on_request();
    pass(40);
    silence_.on_heard();
  }
  EXPECT_EQ(pings_, 0);
}

TEST_F(SilenceTest, EarlierFreezesDoNotDelayTheNextAlarm) {
  for (int freeze = 1; freeze <= 4; ++freeze) {
    await_ping();
    pass(160);
    EXPECT_EQ(alarms_, freeze);
    pass(2000);
    silence_.on_pong();
    EXPECT_FALSE(silence_.is_silent());
    ASSERT_EQ(pings_, 2 * freeze);
    silence_.on_pong();
  }
}

TEST_F(SilenceTest, ALinkThatWasSlowLongAgoHardlyDelaysTheAlarm) {
  await_ping();
  for (int pong = 0; pong < 2; ++pong) {
    pass(2000);
    silence_.on_pong();
  }
  for (int i = 0; i < 60; ++i) {
    pass(100);
    silence_.on_heard();
  }
  const int during_fault = alarms_;
  await_ping();
  pass(540);
  EXPECT_EQ(alarms_, during_fault);
  pass(20);
  EXPECT_EQ(alarms_, during_fault + 1);
}

TEST_F(SilenceTest, TwoPausesInARowAreNoSlowLink) {
  for (const int first : {10'000, 1200, 700}) {
    silence_.reset();
    await_ping();
    for (const int millis : {first, 1200, 1}) {
      pass(millis);
      silence_.on_pong();
    }
    const int during_pauses = alarms_;
    await_ping();
    pass(200);
    EXPECT_EQ(alarms_, during_pauses + 1) << first;
  }
}

TEST_F(SilenceTest, ASlowLinkCausesOneAlarm) {
  await_ping();
  pass(400);
  silence_.on_pong();
  for (int i = 0; i < 4; ++i) {
    pass(400);
    silence_.on_pong();
    await_ping();
  }
  EXPECT_EQ(alarms_, 1);
}

}  // namespace
}  // namespace kahuna::codec
