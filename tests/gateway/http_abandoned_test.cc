// The charge of a request shows whether its client has gone.
#include <gtest/gtest.h>

#include "tests/gateway/http2_client.h"

namespace kahuna::gateway::http {
namespace {

struct HttpAbandoned : ::testing::Test {
  void ask_late(Caller& caller) {
    caller.send("GET /late HTTP/1.1\r\nhost: a\r\n\r\n");
    world.host.settle();
  }
  bool is_abandoned(size_t request) {
    world.host.settle();
    return world.state.charges.at(request)->is_abandoned();
  }

  const Duration timeout = Limits().half_closed_timeout;
  World world;
};

TEST_F(HttpAbandoned, ByAConnectionThatIsGone) {
  Caller caller(world.host, world.address);
  ask_late(caller);
  world.host.advance(timeout * 2);
  EXPECT_FALSE(is_abandoned(0));
  caller.leave();
  EXPECT_TRUE(is_abandoned(0));
}

TEST_F(HttpAbandoned, ByAHalfCloseOnlyWhileTheResponseHasNotBegun) {
  Caller silent(world.host, world.address), served(world.host, world.address);
  for (Caller* caller : {&silent, &served}) {
    ask_late(*caller);
    caller->half_close();
  }
  world.host.advance(timeout / 2);
  EXPECT_FALSE(is_abandoned(0));
  world.state.late.at(1)->begin(200, {});
  world.host.advance(timeout);
  EXPECT_TRUE(is_abandoned(0));
  EXPECT_FALSE(is_abandoned(1));
}

TEST_F(HttpAbandoned, ByTheResetOfItsOwnStream) {
  Http2Client client(world);
  const int32_t first = client.ask("GET", "/late");
  client.ask("GET", "/late");
  client.settle();
  client.cancel(first);
  client.settle();
  EXPECT_TRUE(is_abandoned(0));
  EXPECT_FALSE(is_abandoned(1));
}

}  // namespace
}  // namespace kahuna::gateway::http
