#include <gtest/gtest.h>

#include "net/codec/grpc/call.h"
#include "tests/client/memory_host.h"
#include "tests/gateway/gzip_frame.h"

namespace kahuna::gateway::grpc {
namespace {

struct TestAnswer final : http::Response {
  void begin(int its_status, http::Headers) override { status = its_status; }
  void send(std::string_view bytes) override { body += bytes; }
  void end(http::Headers its_trailers) override {
    ++ends;
    trailers = std::move(its_trailers);
  }
  size_t unsent_bytes() const override { return 0; }
  bool is_open() const override { return true; }
  void pause_body() override { is_paused = true; }
  void resume_body() override { is_paused = false; }

  int status = 0;
  std::string body;
  http::Headers trailers;
  int ends = 0;
  bool is_paused = false;
};

struct TestHandler final : Handler {
  void on_message(Message message) override { messages.push_back(message.bytes); }
  void on_half_close() override { is_half_closed = true; }
  bool is_full() const override { return full; }

  std::vector<std::string> messages;
  bool full = false, is_half_closed = false;
};

struct GrpcCall : ::testing::Test {
  kahuna::testing::MemoryHost host;
  std::shared_ptr<TestAnswer> response = std::make_shared<TestAnswer>();
  std::shared_ptr<Responder> responder = std::make_shared<Responder>(host, response);
  std::shared_ptr<TestHandler> handler = std::make_shared<TestHandler>();
  std::unique_ptr<http::Exchange> call = make_call(host, responder, handler);
};

TEST_F(GrpcCall, KeepsMessagesWhileTheHandlerIsFull) {
  handler->full = true;
  call->on_body(as_bytes(frame_head(1) + "a"));
  call->on_end();
  host.advance(Duration::millis(100));
  EXPECT_TRUE(response->is_paused);
  EXPECT_TRUE(handler->messages.empty());
  EXPECT_FALSE(handler->is_half_closed);
  handler->full = false;
  host.advance(Duration::millis(100));
  EXPECT_FALSE(response->is_paused);
  EXPECT_EQ(handler->messages, std::vector<std::string>{"a"});
  EXPECT_TRUE(handler->is_half_closed);
}

TEST_F(GrpcCall, UnpacksFewMegabytesInOneTurn) {
  const std::string bomb = gzip_frame(std::string(kMessageBytesMax + 1, 'a'));
  call->on_body(as_bytes(bomb + bomb + bomb));
  call->on_end();
  EXPECT_EQ(handler->messages.size(), 2u);
  host.advance(Duration::millis(100));
  EXPECT_EQ(handler->messages.size(), 3u);
  EXPECT_TRUE(handler->is_half_closed);
}

TEST_F(GrpcCall, EndsWhenItsLastMessageIsNotWhole) {
  call->on_body(as_bytes(frame_head(2) + "a"));
  EXPECT_EQ(call->kept_bytes(), 6u);
  call->on_end();
  EXPECT_EQ(response->trailers[0].value, "1");
  EXPECT_FALSE(handler->is_half_closed);
}

TEST_F(GrpcCall, HasOneStatusAndNothingBehindIt) {
  responder->finish_at(host.now() + Duration::seconds(5));
  responder->send("reply");
  host.advance(Duration::seconds(4));
  EXPECT_EQ(response->ends, 0);
  host.advance(Duration::seconds(2));
  EXPECT_EQ(response->trailers[0].value, "4");
  responder->send("late");
  responder->finish(Code::kOk);
  EXPECT_EQ(response->ends, 1);
  EXPECT_EQ(response->body, frame_head(5) + "reply");
}

TEST_F(GrpcCall, LeavesNoTimerBehind) {
  responder->finish_at(host.now() + Duration::seconds(5));
  responder->finish(Code::kOk);
  handler->full = true;
  call->on_body(as_bytes(frame_head(0)));
  call.reset();
  EXPECT_EQ(host.timers(), 0u);
}

}  // namespace
}  // namespace kahuna::gateway::grpc
