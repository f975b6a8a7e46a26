// Connections of HTTP/2 in memory.
#include <gtest/gtest.h>

#include "tests/gateway/http2_client.h"

namespace kahuna::gateway::http {
namespace {

using namespace literals;

constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

std::string frame(uint8_t type, uint8_t flags, uint32_t stream, std::string_view payload) {
  std::string text;
  for (int shift = 16; shift >= 0; shift -= 8) text += static_cast<char>(payload.size() >> shift);
  text += static_cast<char>(type);
  text += static_cast<char>(flags);
  for (int shift = 24; shift >= 0; shift -= 8) text += static_cast<char>(stream >> shift);
  return text + std::string(payload);
}

TEST(Http2, AnswersManyRequestsAtOnceInOneWrite) {
  World world;
  Http2Client client(world);
  for (int i = 0; i < 1'000; ++i) client.ask("GET", "/late");
  client.settle();
  ASSERT_EQ(world.state.late.size(), 1'000u);
  const size_t writes = client.writes;
  for (size_t i = 1'000; i-- > 0;) world.state.late[i]->respond(200, {}, std::to_string(i));
  client.settle();
  world.host.settle();
  EXPECT_EQ(client.writes, writes + 1);
  for (int i = 0; i < 1'000; ++i) {
    const Http2Client::Reply& reply = client.replies[2 * i + 1];
    EXPECT_TRUE(reply.closed);
    EXPECT_EQ(reply[":status"], "200");
    EXPECT_EQ(reply.body, std::to_string(i));
  }
}

TEST(Http2, StreamsBothWaysWithTrailers) {
  World world;
  Http2Client client(world);
  const int32_t id = client.ask("POST", "/stream", "abc", {}, false);
  client.settle();
  EXPECT_EQ(client.replies[id].body, "abc");
  const std::string large(3'000'000, 'x');
  client.extend(id, large, false);
  client.settle();
  EXPECT_EQ(client.replies[id].body, "abc" + large);
  EXPECT_FALSE(client.replies[id].closed);
  EXPECT_GE(world.state.taken, 2u);
  client.extend(id, "", true);
  client.settle();
  EXPECT_TRUE(client.replies[id].closed);
  EXPECT_EQ(client.replies[id].code, 0u);
  EXPECT_EQ(client.replies[id]["grpc-status"], "0");
  EXPECT_EQ(world.state.open, 0u);
}

// gRPC's errors: one frame of headers that ends the stream.
TEST(Http2, AnAnswerWithoutBodyIsOneFrame) {
  World world;
  Http2Client client(world);
  const int32_t id = client.ask("POST", "/late", "x");
  client.settle();
  client.received.clear();
  world.state.late[0]->begin(200, {{"grpc-status", "12"}});
  world.state.late[0]->end();
  world.host.settle();
  EXPECT_TRUE(client.replies[id].closed);
  ASSERT_GT(client.received.size(), 9u);
  EXPECT_EQ(client.received[3], NGHTTP2_HEADERS);
  EXPECT_EQ(client.received[4], NGHTTP2_FLAG_END_HEADERS | NGHTTP2_FLAG_END_STREAM);
  EXPECT_EQ(client.received.size(), 9u + static_cast<uint8_t>(client.received[2]));
}

TEST(Http2, AClientThatTakesNothingIsSentNoMoreThanItsWindow) {
  World world;
  Http2Client client(world, 1'000, false);
  const int32_t id = client.ask("POST", "/late"), other = client.ask("GET", "/hello");
  client.settle();
  const std::shared_ptr<Response> response = world.state.late[0];
  response->begin(200, {});
  response->send(std::string(5'000, 'x'));
  world.host.settle();
  EXPECT_EQ(client.replies[id].body.size(), 1'000u);
  EXPECT_EQ(response->unsent_bytes(), 4'000u);
  EXPECT_EQ(client.replies[other].body, "hello");
  client.take_all();
  client.settle();
  EXPECT_EQ(response->unsent_bytes(), 3'000u);
  client.cancel(id);
  client.settle();
  EXPECT_FALSE(response->is_open());
  EXPECT_EQ(response->unsent_bytes(), 0u);
}

TEST(Http2, ASiteThatPausesABodyIsSentNoMoreThanAWindow) {
  World world;
  Http2Client client(world);
  const int32_t id = client.ask("POST", "/stream", "", {}, false);
  client.settle();
  world.state.answers.back()->pause_body();
  client.extend(id, std::string(3 << 20, 'x'), true);
  client.settle();
  EXPECT_EQ(client.replies[id].body.size(), size_t{1} << 20);
  world.state.answers.back()->resume_body();
  world.host.settle();
  client.settle();
  EXPECT_EQ(client.replies[id].body.size(), size_t{3} << 20);
}

TEST(Http2, RefusesLongHeadsAndBodies) {
  World world;
  Http2Client client(world);
  Headers many;
  for (size_t i = 0; i <= kHeadersMax; ++i) many.push_back({"a", "b"});
  const int32_t count = client.ask("GET", "/hello", "", many);
  const int32_t bytes = client.ask("GET", "/hello", "", {{"a", std::string(40'000, 'x')}});
  const int32_t body = client.ask("POST", "/hello", std::string(200'000, 'x'));
  const int32_t fine = client.ask("GET", "/hello");
  client.settle();
  EXPECT_EQ(client.replies[count][":status"], "431");
  EXPECT_EQ(client.replies[bytes][":status"], "431");
  EXPECT_EQ(client.replies[body][":status"], "413");
  EXPECT_EQ(client.replies[fine][":status"], "200");
}

// .NET sends four PINGs at once, and one every two seconds while bytes flow.
TEST(Http2, PingsAreEchoedAndNoFlood) {
  World world;
  Http2Client client(world);
  for (int i = 0; i < 500; ++i) client.ping();
  client.settle();
  EXPECT_EQ(client.pongs, 500u);
  for (int i = 0; i < 500; ++i) {
    client.ping();
    client.settle();
    world.host.advance(2_s);
  }
  EXPECT_EQ(client.pongs, 1'000u);
  EXPECT_FALSE(client.closed);
}

TEST(Http2, ClientsMayCancelMuchButNotEndlessly) {
  World world({.resets_max = 100, .resets_per_second = 10});
  Http2Client client(world);
  const auto cancel = [&](int times) {
    for (int i = 0; i < times; ++i) {
      const int32_t id = client.ask("GET", "/late");
      client.settle();
      client.cancel(id);
      client.settle();
    }
  };
  cancel(100);
  world.host.advance(5_s);
  cancel(50);
  EXPECT_TRUE(client.last_streams.empty());
  cancel(1);
  world.host.settle();
  EXPECT_EQ(client.last_streams.size(), 1u);
  EXPECT_EQ(client.goaway_code, uint32_t{NGHTTP2_ENHANCE_YOUR_CALM});
  EXPECT_TRUE(client.closed);
}

TEST(Http2, EndlessHeadersEndTheConnection) {
  World world;
  Caller caller(world.host, world.address);
  caller.send(std::string(kPreface) + frame(NGHTTP2_SETTINGS, 0, 0, "") +
              frame(NGHTTP2_HEADERS, 0, 1, "\x82"));
  for (int i = 0; i < 1'000 && !caller.closed; ++i) {
    caller.send(frame(NGHTTP2_CONTINUATION, 0, 1, std::string(100, '\x84')));
    world.host.settle();
  }
  world.host.advance(5_s);
  EXPECT_TRUE(caller.closed);
  EXPECT_TRUE(world.state.asked.empty());
}

TEST(Http2, IsUnderstoodHoweverItIsCut) {
  World world;
  // :method GET, :scheme http, :path /, :authority x
  const std::string text = std::string(kPreface) + frame(NGHTTP2_SETTINGS, 0, 0, "") +
                           frame(NGHTTP2_HEADERS, 5, 1, std::string("\x82\x86\x84\x41\x01x", 6));
  for (size_t cut = 1; cut < text.size(); ++cut) {
    world.state.asked.clear();
    Caller caller(world.host, world.address);
    caller.send(text.substr(0, cut));
    world.host.settle();
    caller.send(text.substr(cut));
    world.host.settle();
    ASSERT_EQ(world.state.asked, std::vector<std::string>{"GET /"}) << cut;
    ASSERT_TRUE(caller.received.ends_with("nothing here")) << cut;
  }
  for (size_t end = 1; end < text.size(); ++end) {
    Caller caller(world.host, world.address);
    caller.send(text.substr(0, end));
    world.host.settle();
    caller.leave();
    world.host.settle();
  }
}

TEST(Http2, SlowRequestsEndAndQuietStreamsDoNot) {
  World world;
  Http2Client client(world);
  world.host.advance(29_s);
  const int32_t slow = client.ask("POST", "/hello", "x", {}, false);
  const int32_t quiet = client.ask("POST", "/stream", "x", {}, false);
  client.settle();
  for (int i = 0; i < 100; ++i) {
    if (i < 3) EXPECT_EQ(client.replies[slow][":status"], "");
    world.host.advance(10_s);
    client.settle();
  }
  EXPECT_EQ(client.replies[slow][":status"], "408");
  EXPECT_FALSE(client.replies[quiet].closed || client.closed);
}

TEST(Http2, AWaitingCallShowsLifeBeforeAProxyGivesUp) {
  World world;
  Http2Client client(world);
  const int32_t call = client.ask("POST", "/late", "x", {{"content-type", "application/grpc"}});
  const int32_t plain = client.ask("GET", "/late");
  client.settle();
  for (int i = 0; i < 4; ++i) {
    const size_t writes = client.writes;
    world.host.advance(kProxyTimeout / 2);
    client.settle();
    EXPECT_GT(client.writes, writes);
    EXPECT_EQ(client.replies[call][":status"], "200");
  }
  EXPECT_EQ(client.replies[plain][":status"], "");
  for (const auto& late : world.state.late) {
    late->begin(200, {{"content-type", "application/grpc"}, {"kahuna-outcome", "not-applied"}});
    late->end({{"grpc-status", "9"}});
  }
  world.host.settle();
  client.settle();
  EXPECT_EQ(client.replies[call]["kahuna-outcome"], "not-applied");
  EXPECT_EQ(client.replies[call]["grpc-status"], "9");
}

TEST(Http2, AClientThatIsGoneIsNoticed) {
  World world;
  Http2Client client(world);
  client.ask("POST", "/stream", "x", {}, false);
  client.settle();
  world.host.advance(90_s);  // in which the client answers no PING
  EXPECT_TRUE(client.closed);
  EXPECT_EQ(world.state.open, 0u);
}

TEST(Http2, IdleConnectionsAreNotifiedOfTheirEnd) {
  World world;
  Http2Client client(world);
  client.ask("GET", "/hello");
  client.settle();
  world.host.advance(179_s);
  EXPECT_TRUE(client.last_streams.empty());
  world.host.advance(1_s);
  EXPECT_EQ(client.last_streams, std::vector<int32_t>{INT32_MAX});
  EXPECT_FALSE(client.closed);
  client.received.clear();
  // Clients that have not received it yet have a second for a last request.
  world.host.advance(1_s);
  // nghttp2's client has no use for this frame any more, and does not read it.
  EXPECT_EQ(client.received, frame(NGHTTP2_GOAWAY, 0, 0, std::string("\0\0\0\1\0\0\0\0", 8)));
  EXPECT_TRUE(client.closed);
}

TEST(Http2, RequestsUnderWayAreAnsweredBeforeThePortCloses) {
  World world;
  Http2Client client(world);
  const int32_t late = client.ask("GET", "/late"),
                stream = client.ask("POST", "/stream", "x", {}, false);
  client.settle();
  bool closed = false;
  world.front->close([&] { closed = true; });
  world.host.settle();
  client.settle();
  EXPECT_EQ(client.last_streams, (std::vector<int32_t>{INT32_MAX, stream}));
  EXPECT_EQ(client.replies[stream]["grpc-status"], "14");
  EXPECT_FALSE(client.closed || closed);
  world.state.late[0]->respond(200, {}, "last");
  client.cancel(stream);
  client.settle();
  world.host.settle();
  EXPECT_EQ(client.replies[late].body, "last");
  EXPECT_TRUE(client.closed && closed);
}

TEST(Http2, TooManyClientsAreSentElsewhere) {
  World world({.connections_max = 1, .refused_max = 1});
  Http2Client first(world), second(world);
  EXPECT_TRUE(first.last_streams.empty());
  EXPECT_EQ(second.last_streams, std::vector<int32_t>{0});
}

// "GET /" in HPACK's static table, with the host "x".
const std::string kGet = "\x82\x86\x84\x41\x01x";
constexpr uint8_t kWholeRequest = NGHTTP2_FLAG_END_HEADERS | NGHTTP2_FLAG_END_STREAM;

// A client sends a request again elsewhere when GOAWAY does not name it.
TEST(Http2, ARequestThatComesWithTheFirstBytesIsNotRunWhenItIsRefused) {
  World world({.connections_max = 1, .refused_max = 1});
  const Http2Client first(world);
  Caller second(world.host, world.address);
  second.send(std::string(kPreface) + frame(NGHTTP2_SETTINGS, 0, 0, "") +
              frame(NGHTTP2_HEADERS, kWholeRequest, 1, kGet));
  world.host.settle();
  EXPECT_TRUE(world.state.asked.empty());
  world.host.advance(5_s);  // which the client has to read why
  EXPECT_TRUE(second.closed);
}

TEST(Http2, ARequestThatComesWithTheLastPongIsNotRun) {
  World world;
  Caller client(world.host, world.address);
  client.send(std::string(kPreface) + frame(NGHTTP2_SETTINGS, 0, 0, "") +
              frame(NGHTTP2_HEADERS, kWholeRequest, 1, kGet));
  world.host.settle();
  EXPECT_EQ(world.state.asked.size(), 1u);
  world.front->close([] {});
  world.host.settle();
  client.received.clear();
  client.send(frame(NGHTTP2_PING, NGHTTP2_FLAG_ACK, 0, "goodbye.") +
              frame(NGHTTP2_HEADERS, kWholeRequest, 3, kGet));
  world.host.settle();
  EXPECT_EQ(world.state.asked.size(), 1u);
  const std::string names_the_first("\0\0\0\1\0\0\0\0", 8);
  EXPECT_TRUE(client.received.starts_with(frame(NGHTTP2_GOAWAY, 0, 0, names_the_first)));
  EXPECT_TRUE(client.closed);
}

}  // namespace
}  // namespace kahuna::gateway::http
