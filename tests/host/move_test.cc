// A stream that moves to another loop loses no byte, with TLS and without.
#include "sim/workloads/authority.h"
#include "tests/host/harness.h"

namespace kahuna::host_test {
namespace {

class StreamMove : public HostTest {
 protected:
  // A text that goes out as the stream has room.
  struct Outgoing {
    std::string text;
    size_t sent = 0;

    explicit Outgoing(size_t bytes) {
      for (size_t i = 0; text.size() < bytes; ++i) text += std::to_string(i);
    }
    void send_by(Recorder& end) {
      end.on_room = [this, &end] { sent += end.stream->write(as_bytes(text).subspan(sent)); };
      end.on_room();
    }
  };

  StreamMove() {
    harness->add_loop();
    connect_pair();
  }
  void TearDown() override {
    moved_.stream.reset();
    server.stream.reset();
    client.stream.reset();
  }
  void secure() {
    server.take(tls::as_server(host(), std::move(server.stream),
                               *authority_.context({"n1", true}, "there"), serving_));
    client.take(
        tls::as_client(peer(), std::move(client.stream), *authority_.context({"ada"}), "there"));
  }
  // Moves the server's stream after its first bytes, while both directions are full.
  void expect_whole_transfers(bool uses_tls) {
    Outgoing up(3 << 20), down(20 << 20);
    // Making the texts can outlast the handshake's timeout, and a loop reads its clock only in a turn.
    run_for(Duration::millis(1));
    if (uses_tls) secure();
    server.on_bytes = [&] { server.pause(); };
    up.send_by(client);
    ASSERT_TRUE(run_until([&] { return server.paused; }));
    client.pause();
    down.send_by(server);
    run_for(Duration::millis(5));
    ASSERT_LT(down.sent, down.text.size());
    const int events = server.pieces + server.writables;

    move_stream(std::move(server.stream), 1, [&](Host& there, std::unique_ptr<Stream> stream) {
      EXPECT_EQ(there.loops->self(), 1U);
      moved_.take(std::move(stream));
      down.send_by(moved_);
    });
    ASSERT_TRUE(run_until([&] { return moved_.stream != nullptr; }));
    client.resume();
    ASSERT_TRUE(run_until([&] {
      return client.data.size() >= down.text.size() &&
             server.data.size() + moved_.data.size() >= up.text.size();
    }));
    EXPECT_TRUE(client.data == down.text);
    EXPECT_TRUE(server.data + moved_.data == up.text);
    EXPECT_EQ(server.pieces + server.writables, events);
  }

  sim::Authority authority_{1};
  tls::Serving serving_;
  Recorder moved_;
};

TEST_P(StreamMove, LosesNoByteInEitherDirection) {
  expect_whole_transfers(/*uses_tls=*/false);
}

TEST_P(StreamMove, KeepsItsTlsSession) {
  expect_whole_transfers(/*uses_tls=*/true);
  ASSERT_TRUE(moved_.stream);
  EXPECT_EQ(moved_.stream->certified().name, "ada");
}

TEST_P(StreamMove, ReportsThePeersCloseOnTheNewLoop) {
  move_stream(std::move(server.stream), 1,
              [&](Host&, std::unique_ptr<Stream> stream) { moved_.take(std::move(stream)); });
  ASSERT_TRUE(run_until([&] { return moved_.stream != nullptr; }));
  ASSERT_EQ(client.stream->write(as_bytes(std::string_view("bye"))), 3U);
  ASSERT_TRUE(run_until([&] { return moved_.data == "bye"; }));
  client.stream.reset();
  ASSERT_TRUE(run_until([&] { return moved_.closed.has_value(); }));
  EXPECT_FALSE(server.closed);
}

INSTANTIATE_FOR_HOSTS(StreamMove);

}  // namespace
}  // namespace kahuna::host_test
