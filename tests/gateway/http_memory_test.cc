// Requests and answers of both versions of HTTP under a small memory budget, in virtual time.
#include <gtest/gtest.h>

#include "net/codec/http/charged_exchange.h"
#include "tests/gateway/http2_client.h"

namespace kahuna::gateway::http {
namespace {

struct HttpMemory : ::testing::Test {
  CountedPtr<MemoryAccount> open_account() const {
    return make_counted<MemoryAccount>(budget, MemoryAccount::Kind::kSignedIn);
  }
  // Another client holds all of the budget.
  MemoryCharge exhaust() const {
    MemoryCharge charge(open_account());
    charge.set(budget->capacity());
    return charge;
  }
  static std::string post(size_t bytes) {
    return "POST /hello HTTP/1.1\r\nhost: a\r\ncontent-length: " + std::to_string(bytes) +
           "\r\n\r\n" + std::string(bytes, 'x');
  }
  void pass_seconds(Http2Client& client, int seconds) {
    for (int i = 0; i < seconds; ++i) {
      world.host.advance(Duration::seconds(1));
      client.settle();
    }
  }

  CountedPtr<MemoryBudget> budget = make_counted<MemoryBudget>(size_t{2} << 20);
  World world{{.open_account = [this] { return open_account(); }}};
};

TEST_F(HttpMemory, SmallRequestsAreServedWhenTheBudgetIsUsedUp) {
  const MemoryCharge all = exhaust();
  EXPECT_TRUE(world.ask(post(100)).starts_with("HTTP/1.1 200"));
  const std::string refusal = world.ask(post(50'000));
  EXPECT_TRUE(refusal.starts_with("HTTP/1.1 503")) << refusal;
  EXPECT_NE(refusal.find("retry-after"), std::string::npos);
}

TEST_F(HttpMemory, APipelineWithoutRoomLeavesTheRunningRequestUnknown) {
  Caller caller(world.host, world.address);
  caller.send("GET /late HTTP/1.1\r\nhost: a\r\n\r\n");
  world.host.settle();
  ASSERT_EQ(world.state.late.size(), 1u);
  const MemoryCharge all = exhaust();
  caller.send(post(50'000));
  world.host.settle();
  EXPECT_TRUE(caller.received.starts_with("HTTP/1.1 500")) << caller.received;
}

TEST_F(HttpMemory, AWholeRequestWaitsForRoomUntilItsTimeout) {
  MemoryCharge all = exhaust();
  Caller late(world.host, world.address), served(world.host, world.address);
  late.send(post(5'000));
  world.host.settle();
  world.host.advance(Duration::seconds(9));
  EXPECT_EQ(late.received, "");
  served.send(post(5'000));
  world.host.settle();
  world.host.advance(Duration::seconds(2));
  EXPECT_TRUE(late.received.starts_with("HTTP/1.1 503")) << late.received;
  EXPECT_EQ(served.received, "");
  all.set(0);
  world.host.advance(Duration::seconds(1));
  EXPECT_TRUE(served.received.starts_with("HTTP/1.1 200"));
  EXPECT_EQ(budget->used(), 0u);
}

TEST_F(HttpMemory, ARefusalArrivesBeforeTheClientsOwnTimeout) {
  const MemoryCharge all = exhaust();
  for (const std::string header : {"grpc-timeout: 2S", "connect-timeout-ms: 2000"}) {
    Caller caller(world.host, world.address);
    std::string request = post(5'000);
    caller.send(request.insert(request.find("host"), header + "\r\n"));
    world.host.settle();
    world.host.advance(Duration::millis(1'700));
    EXPECT_EQ(caller.received, "");
    world.host.advance(Duration::millis(200));
    EXPECT_TRUE(caller.received.starts_with("HTTP/1.1 503")) << caller.received;
  }
}

TEST_F(HttpMemory, TheWaitingRequestsOfAConnectionDoNotBlockEachOther) {
  constexpr size_t kRequests = 20;
  MemoryCharge others(open_account());
  others.set(budget->capacity() / 8 * 7);
  Http2Client client(world);
  for (size_t i = 0; i < kRequests; ++i) client.ask("POST", "/late");
  client.settle();
  for (size_t served = 0; served < kRequests; ++served) {
    ASSERT_EQ(world.state.late.size(), served + 1);
    world.state.late.back()->respond(200, {}, "done");
    client.settle();
    world.host.advance(Duration::millis(10));
  }
}

TEST_F(HttpMemory, UploadsThatAreOpenedFirstAndFilledLaterStayWithinIt) {
  Http2Client client(world);
  std::vector<int32_t> ids(100);
  for (int32_t& id : ids) id = client.ask("POST", "/hello", "", {}, false);
  client.settle();
  for (const int32_t id : ids) {
    client.extend(id, std::string(90'000, 'x'), false);
    client.settle();
    ASSERT_LE(budget->used(), budget->capacity());
  }
  EXPECT_EQ(client.replies[ids.front()][":status"], "");
  EXPECT_EQ(client.replies[ids.back()][":status"], "503");
  pass_seconds(client, 150);
  EXPECT_EQ(client.replies[ids.front()][":status"], "408");
  EXPECT_EQ(budget->used(), 0u);
}

TEST(HttpSignIn, UploadsOnManyStreamsWaitForTheCheckOfCredentials) {
  const auto budget = make_counted<MemoryBudget>(size_t{128} << 20);
  auto account = make_counted<MemoryAccount>(budget, MemoryAccount::Kind::kBeforeSignIn);
  account->pending_sign_ins = 1;
  World world{{.open_account = [&account] { return account; }}};
  Http2Client client(world);
  std::vector<int32_t> ids(80);
  for (int32_t& id : ids) id = client.ask("POST", "/hello", std::string(90'000, 'x'), {}, false);
  client.settle();
  EXPECT_EQ(budget->refusals(), 0u);
  account->pending_sign_ins = 0;
  account->sign_in();
  world.host.advance(Duration::seconds(1));
  client.settle();
  EXPECT_GT(budget->used(), ids.size() * 90'000);
  for (const int32_t id : ids) client.extend(id, "x", true);
  client.settle();
  for (const int32_t id : ids) EXPECT_EQ(client.replies[id][":status"], "200");
}

TEST_F(HttpMemory, AnAnswerThatFlowControlHoldsBackHasADeadline) {
  Http2Client client(world, 1'000, false);
  const int32_t id = client.ask("POST", "/hello", std::string(50'000, 'x'));
  pass_seconds(client, 59);
  EXPECT_GE(budget->used(), 49'000u);
  pass_seconds(client, 3);
  EXPECT_EQ(client.replies[id].code, NGHTTP2_ENHANCE_YOUR_CALM);
  EXPECT_EQ(budget->used(), 0u);
  EXPECT_FALSE(client.closed);
}

TEST_F(HttpMemory, AnUnreadAnswerEndsSoonWhenTheBudgetIsShort) {
  Http2Client client(world, 1'000, false);
  const int32_t id = client.ask("POST", "/hello", std::string(50'000, 'x'));
  pass_seconds(client, 10);
  EXPECT_FALSE(client.replies[id].closed);
  const MemoryCharge all = exhaust();
  pass_seconds(client, 2);
  EXPECT_EQ(client.replies[id].code, NGHTTP2_ENHANCE_YOUR_CALM);
}

TEST_F(HttpMemory, AnAnswerWithoutRoomEndsItsStreamAlone) {
  Http2Client client(world, 1'000, false);
  const int32_t id = client.ask("POST", "/late");
  client.settle();
  const std::shared_ptr<Response> response = world.state.late[0];
  response->begin(200, {});
  for (int i = 0; i < 100; ++i) {
    response->send(std::string(100'000, 'x'));
    ASSERT_LE(budget->used(), budget->capacity());
  }
  world.host.settle();
  EXPECT_EQ(client.replies[id].code, NGHTTP2_ENHANCE_YOUR_CALM);
  EXPECT_FALSE(client.closed);
  EXPECT_EQ(budget->used(), 0u);
}

TEST_F(HttpMemory, AResponseThatFitsInTheChargeOfItsRequestLeavesAFullBudget) {
  const std::string request(95'000, 'x'), body(240'000, 'y');
  Http2Client client(world);
  Caller caller(world.host, world.address);
  const int32_t id = client.ask("POST", "/late", request);
  caller.send("POST /late HTTP/1.1\r\nhost: a\r\ncontent-length: 95000\r\n\r\n" + request);
  client.settle();
  ASSERT_EQ(world.state.late.size(), 2u);
  const MemoryCharge all = exhaust();
  const size_t used = budget->used();
  for (const std::shared_ptr<Response>& response : world.state.late)
    response->respond(200, {}, body);
  EXPECT_LE(budget->used(), used);
  world.host.settle();
  client.settle();
  EXPECT_EQ(client.replies[id].body.size(), body.size());
  EXPECT_TRUE(caller.received.ends_with(body));
}

TEST_F(HttpMemory, ARunningRequestMayAddAFewItemsWhereNewWorkIsRefused) {
  MemoryCharge replies(open_account()), running(replies.account());
  running.set(kFiberBytes);
  replies.set(budget->capacity() / 8 * 7);
  EXPECT_FALSE(running.admit(0));
  EXPECT_TRUE(charge_items(running, kItemBytes));
  EXPECT_FALSE(charge_items(running, 100 * kItemBytes));
  const MemoryCharge all = exhaust();
  EXPECT_TRUE(charge_items(running, 0));
  EXPECT_FALSE(charge_items(running, kItemBytes));
  EXPECT_EQ(running.bytes(), kFiberBytes + kItemBytes);
}

TEST_F(HttpMemory, TheClientSeesThatAnAbortedAnswerIsNotWhole) {
  Http2Client client(world);
  Caller caller(world.host, world.address);
  const int32_t id = client.ask("POST", "/late");
  caller.send("GET /late HTTP/1.1\r\nhost: a\r\n\r\n");
  client.settle();
  for (const std::shared_ptr<Response>& response : world.state.late) {
    response->begin(200, {});
    response->send("half");
    world.host.settle();
    response->abort();
    world.host.settle();
  }
  EXPECT_EQ(client.replies[id].code, NGHTTP2_INTERNAL_ERROR);
  EXPECT_TRUE(caller.received.ends_with("half\r\n"));
  EXPECT_TRUE(caller.closed);
}

}  // namespace
}  // namespace kahuna::gateway::http
