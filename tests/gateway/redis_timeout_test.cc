#include <gtest/gtest.h>

#include "kahuna/gateway/redis/server.h"
#include "kahuna/node/auth/gate.h"
#include "tests/gateway/http_world.h"
#include "tests/node/txn_node.h"

namespace kahuna::gateway::redis {
namespace {

struct EmptyMeta final : node::Meta {
  partition::StateMachine* state() const override { return nullptr; }
  void failed(const Error&) override {}
  bool leads() const override { return false; }
  void visit_unapplied(const std::function<void(const raft::Entry&)>&) const override {}
  Result<> propose(partition::Command, node::Partitions::Written) override { return {}; }
  Watermark watermark() const override { return {}; }
};

struct RedisTimeout : ::testing::Test {
  static constexpr std::string_view kLate =
      "-ERR Protocol error: the rest of the command did not come in time\r\n";

  void send_and_wait(std::string_view bytes, int64_t seconds) {
    caller.send(bytes);
    host.settle();
    host.advance(Duration::seconds(seconds));
  }
  size_t charged() { return behind.service().budget()->used(); }

  const Address address{"node", 2074};
  testing::MemoryHost host;
  EmptyMeta meta;
  node_test::TxnNode behind{{}, &meta};
  Fibers fibers{host, host};
  std::unique_ptr<node::Frontend> front =
      *open_redis(address)(host.host(), fibers, behind.service());
  http::Caller caller{host, address};
};

TEST_F(RedisTimeout, AHalfSentCommandEndsItsConnectionAndFreesItsMemory) {
  send_and_wait("PING\r\n*2\r\n$4\r\nECHO\r\n$9000\r\n" + std::string(8'000, 'x'), 29);
  EXPECT_EQ(caller.received, "+PONG\r\n");
  EXPECT_GE(charged(), 8'000u);
  host.advance(Duration::seconds(1));
  EXPECT_EQ(caller.received, "+PONG\r\n" + std::string(kLate));
  EXPECT_EQ(charged(), 0u);
  host.advance(Duration::seconds(60));
  EXPECT_TRUE(caller.closed);
}

TEST_F(RedisTimeout, SingleBytesGainNoTime) {
  for (const char* byte : {"P", "I", "N"}) send_and_wait(byte, 11);
  EXPECT_EQ(caller.received, kLate);
}

TEST_F(RedisTimeout, ASlowCommandThatGrowsIsServed) {
  send_and_wait("*2\r\n$4\r\nECHO\r\n$8192\r\n", 25);
  for (int i = 0; i < 2; ++i) send_and_wait(std::string(4096, 'x'), 25);
  send_and_wait("\r\n", 0);
  EXPECT_EQ(caller.received, "$8192\r\n" + std::string(8192, 'x') + "\r\n");
}

TEST_F(RedisTimeout, EachCommandHasItsOwnTimeAndAnIdleClientStays) {
  send_and_wait("PI", 25);
  send_and_wait("NG\r\nPI", 25);
  send_and_wait("NG\r\n\r\n", 3600);
  EXPECT_EQ(caller.received, "+PONG\r\n+PONG\r\n");
  EXPECT_FALSE(caller.closed);
}

// Each step lets the node read one page of a listing.
struct RedisListing : RedisTimeout {
  RedisListing() {
    for (int i = 0; i < 6'000; ++i) behind.write_now("k/" + std::to_string(i), "v", false);
    behind.on_read = [this](const node::ReadRequest&) { ++reads; };
  }
  void run_steps(int steps, Duration each) {
    for (int i = 0; i < steps; ++i) {
      host.advance(each);
      behind.advance(Duration::millis(1));
    }
  }

  size_t reads = 0;
};

TEST_F(RedisListing, StopsWhenItsConnectionIsGone) {
  caller.send("KEYS *\r\n");
  run_steps(2, Duration::millis(1));
  caller.leave();
  run_steps(2, Duration::millis(1));
  const size_t before = reads;
  EXPECT_GT(before, 0u);
  run_steps(50, Duration::millis(1));
  EXPECT_EQ(reads, before);
  EXPECT_EQ(charged(), 0u);
}

TEST_F(RedisListing, AnswersAHalfClosedClient) {
  caller.send("KEYS *\r\n");
  caller.half_close();
  run_steps(50, Duration::millis(1));
  EXPECT_TRUE(caller.received.starts_with("*6000\r\n"));
}

TEST_F(RedisListing, EndsInTimeAfterAHalfCloseAndTheNextCommandHasItsOwnTime) {
  caller.send("KEYS *\r\nKEYS k/5999*\r\n");
  caller.half_close();
  run_steps(50, Duration::seconds(2));
  EXPECT_TRUE(caller.received.starts_with("-ERR the read took too long")) << caller.received;
  EXPECT_TRUE(caller.received.ends_with("*1\r\n$6\r\nk/5999\r\n")) << caller.received;
}

TEST_F(RedisListing, HasNoTimeLimitOnAnOpenConnection) {
  caller.send("KEYS *\r\n");
  run_steps(50, Duration::seconds(2));
  EXPECT_TRUE(caller.received.starts_with("*6000\r\n"));
}

}  // namespace
}  // namespace kahuna::gateway::redis
