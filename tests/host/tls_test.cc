// Streams with TLS keep the contract of streams, on every kind of host.
#include "sim/workloads/authority.h"
#include "tests/host/harness.h"

namespace kahuna::host_test {
namespace {

class Tls : public HostTest {
 protected:
  ~Tls() override {
    server.stream.reset();
    client.stream.reset();
  }
  void secure_pair(const Certified& of_server, const std::optional<std::string>& expected) {
    connect_pair();
    server.take(tls::as_server(host(), std::move(server.stream),
                               *authority.context(of_server, "there"), serving));
    client.take(
        tls::as_client(peer(), std::move(client.stream), *authority.context({"ada"}), expected));
  }
  void send(size_t bytes) {
    for (size_t i = 0; text.size() < bytes; ++i) text += std::to_string(i);
    client.on_room = [this] { sent += client.stream->write(as_bytes(text).subspan(sent)); };
    client.on_room();
  }
  void expect_refusal() {
    send(10);
    ASSERT_TRUE(run_until([&] { return client.closed.has_value(); }));
    EXPECT_EQ(sent, 0u);
  }

  sim::Authority authority{1};
  tls::Serving serving;
  std::string text;
  size_t sent = 0;
};

TEST_P(Tls, CarriesMuchToAReaderThatPausesAfterEachPiece) {
  secure_pair({"n1", true}, "there");
  server.on_bytes = [&] {
    server.pause();
    host().scheduler->post([&] { server.resume(); });
  };
  send(3 << 20);
  ASSERT_TRUE(run_until([&] { return server.data.size() >= text.size() && !server.paused; }));
  EXPECT_TRUE(server.data == text);
  EXPECT_GT(client.writables, 1);
  EXPECT_EQ(server.stream->certified().name, "ada");
  EXPECT_FALSE(server.stream->certified().is_node);
  EXPECT_TRUE(client.stream->certified().is_node);
}

TEST_P(Tls, MayBeDestroyedBetweenTwoRecords) {
  secure_pair({"n1", true}, std::nullopt);
  server.on_bytes = [&] { server.stream.reset(); };
  send(50'000);
  ASSERT_TRUE(run_until([&] { return client.closed.has_value(); }));
  EXPECT_EQ(server.pieces, 1);
}

TEST_P(Tls, SendsNothingToAnotherHost) {
  secure_pair({"elsewhere", true}, "elsewhere");
  expect_refusal();
}

TEST_P(Tls, ANodeSendsNothingToAUser) {
  secure_pair({"n1", false}, std::nullopt);
  expect_refusal();
}

INSTANTIATE_FOR_HOSTS(Tls);

}  // namespace
}  // namespace kahuna::host_test
