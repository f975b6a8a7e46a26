// A client's connection to the native port under a small memory budget, in virtual time.
#include <gtest/gtest.h>

#include "net/codec/frame.h"
#include "tests/gateway/http_world.h"

namespace kahuna::codec {
namespace {

struct FrameLimits : ::testing::Test, FrameConnection::Owner {
  void on_frame(FrameConnection&, FrameKind, ByteView) override { ++frames; }
  void on_disconnect(FrameConnection&, Error reason) override {
    ended = reason.code;
    connection.reset();
  }
  void accept(std::unique_ptr<Stream> stream) {
    connection = std::make_unique<FrameConnection>(host, std::move(stream), *this,
                                                   FrameConnection::Options());
    connection->limit(host, make_counted<MemoryAccount>(budget, MemoryAccount::Kind::kSignedIn),
                      {Duration::seconds(30), Duration::seconds(60)});
  }
  static std::string frame_of(size_t bytes) {
    std::string frame;
    append_frame(frame, FrameKind::kRequest, as_bytes(std::string(bytes, 'x')));
    return frame;
  }
  void send_and_wait(std::string_view bytes, int64_t seconds) {
    caller.send(bytes);
    host.settle();
    host.advance(Duration::seconds(seconds));
  }

  const Address address{"node", 2073};
  testing::MemoryHost host;
  CountedPtr<MemoryBudget> budget = make_counted<MemoryBudget>(size_t{1} << 20);
  std::unique_ptr<FrameConnection> connection;
  std::unique_ptr<Listener> listener =
      *host.listen(address, [this](std::unique_ptr<Stream> stream) { accept(std::move(stream)); });
  gateway::http::Caller caller{host, address};
  size_t frames = 0;
  ErrorCode ended = ErrorCode::kOk;
};

TEST_F(FrameLimits, HalfAFrameIsChargedAndHasADeadline) {
  send_and_wait(frame_of(100'000).substr(0, 50'000), 29);
  EXPECT_GE(budget->used(), 50'000u);
  send_and_wait("x", 3);
  EXPECT_EQ(ended, ErrorCode::kTimeout);
  EXPECT_EQ(budget->used(), 0u);
}

TEST_F(FrameLimits, ASlowFrameThatGrowsIsServedAndAnIdleClientStays) {
  const std::string frame = frame_of(20'000);
  for (size_t at = 0; at < frame.size(); at += 5'000) send_and_wait(frame.substr(at, 5'000), 25);
  host.advance(Duration::seconds(3600));
  EXPECT_EQ(frames, 1u);
  EXPECT_EQ(ended, ErrorCode::kOk);
  EXPECT_EQ(budget->used(), 0u);
}

TEST_F(FrameLimits, FramesWithoutRoomAreRefusedInBothDirections) {
  const std::string large(2'000'000, 'x');
  EXPECT_FALSE(connection->send(FrameKind::kResponse, as_bytes(large)));
  send_and_wait(frame_of(large.size()).substr(0, 1'000'000), 0);
  EXPECT_TRUE(caller.closed);
  EXPECT_EQ(budget->used(), 0u);
}

}  // namespace
}  // namespace kahuna::codec
