// Connections of HTTP/1.1 in memory.
#include <gtest/gtest.h>

#include "net/codec/http/date.h"
#include "tests/gateway/http_world.h"

namespace kahuna::gateway::http {
namespace {

using namespace literals;

std::string get(std::string_view path, std::string_view more = "") {
  return "GET " + std::string(path) + " HTTP/1.1\r\nhost: x\r\n" + std::string(more) + "\r\n";
}
std::string post(std::string_view path, size_t length) {
  return "POST " + std::string(path) +
         " HTTP/1.1\r\nhost: x\r\ncontent-length: " + std::to_string(length) + "\r\n\r\n";
}
const std::string kHello = "HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nhello";

size_t count(std::string_view text, std::string_view words) {
  size_t found = 0;
  for (size_t at = text.find(words); at != text.npos; at = text.find(words, at + 1)) ++found;
  return found;
}

TEST(Http1, KeepsTheConnectionByDefault) {
  World world;
  EXPECT_EQ(world.ask(get("/hello") + get("/hello")), kHello + kHello);
  EXPECT_EQ(world.ask(get("/hello", "connection: close\r\n") + get("/hello")),
            "HTTP/1.1 200 OK\r\ncontent-length: 5\r\nconnection: close\r\n\r\nhello<closed>");
  EXPECT_TRUE(world.ask("GET /hello HTTP/1.0\r\n\r\n").ends_with("hello<closed>"));
}

TEST(Http1, AnswersPipelinedRequestsInTheirOrder) {
  World world;
  Caller caller(world.host, world.address);
  caller.send(get("/late") + get("/hello") + get("/late"));
  world.host.settle();
  EXPECT_EQ(caller.received, "");
  EXPECT_EQ(world.state.asked, std::vector<std::string>{"GET /late"});
  world.state.late[0]->respond(200, {}, "first");
  world.host.settle();
  EXPECT_EQ(caller.received, "HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nfirst" + kHello);
  EXPECT_EQ(world.state.late.size(), 2u);
}

TEST(Http1, DatesHaveTheFixedFormat) {
  DateText date;
  EXPECT_EQ(date.at(WallTime()), "");
  EXPECT_EQ(date.at(WallTime() + 784'111'777_s), "Sun, 06 Nov 1994 08:49:37 GMT");
  EXPECT_EQ(date.at(WallTime() + 1'709'251'199_s), "Thu, 29 Feb 2024 23:59:59 GMT");
}

TEST(Http1, AnswersToHeadHaveNoBody) {
  World world;
  EXPECT_EQ(world.ask("HEAD /hello HTTP/1.1\r\nhost: x\r\n\r\n" + get("/hello")),
            "HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\n" + kHello);
}

TEST(Http1, StreamsBothWaysInChunks) {
  World world;
  Caller caller(world.host, world.address);
  caller.send("POST /stream HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n3\r\nabc\r\n");
  world.host.settle();
  EXPECT_TRUE(caller.received.ends_with("\r\n\r\n3\r\nabc\r\n")) << caller.received;
  EXPECT_TRUE(caller.received.contains("x-accel-buffering: no\r\n"));
  EXPECT_EQ(world.state.taken, 1u);
  caller.send("0\r\n\r\n");
  world.host.settle();
  EXPECT_TRUE(caller.received.ends_with("abc\r\n0\r\n\r\n")) << caller.received;
  EXPECT_EQ(world.state.open, 0u);
}

TEST(Http1, Sends100ContinueOnlyWhenABodyIsWanted) {
  World world;
  Caller caller(world.host, world.address);
  caller.send(
      "POST /hello HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\ncontent-length: 1\r\n\r\n");
  world.host.settle();
  EXPECT_EQ(caller.received, "HTTP/1.1 100 Continue\r\n\r\n");
  caller.send("!");
  world.host.settle();
  EXPECT_TRUE(caller.received.ends_with("hello!"));
}

TEST(Http1, RefusesLongBodiesAndHeads) {
  World world;
  Caller caller(world.host, world.address);
  caller.send(post("/hello", 200'000) + std::string(150'000, 'x'));
  world.host.settle();
  EXPECT_TRUE(caller.received.starts_with("HTTP/1.1 413 ")) << caller.received;
  EXPECT_FALSE(caller.closed);  // it is sending: the answer would be lost
  caller.send(std::string(50'000, 'x') + get("/hello"));
  world.host.advance(5_s);
  EXPECT_TRUE(caller.closed);
  EXPECT_EQ(count(caller.received, "HTTP/1.1"), 1u);
  EXPECT_TRUE(world.ask(get("/hello", "a: " + std::string(40'000, 'x') + "\r\n"))
                  .starts_with("HTTP/1.1 431 "));
  EXPECT_TRUE(world.ask("hello\r\n\r\n").starts_with("HTTP/1.1 400 "));
}

TEST(Http1, ClosesStalledConnections) {
  World world;
  Caller idle(world.host, world.address), head(world.host, world.address),
      body(world.host, world.address), steady(world.host, world.address);
  idle.send(get("/hello"));
  head.send("GET /");
  body.send(post("/hello", 50'000));
  steady.send(post("/hello", 50'000));
  for (int second = 0; second < 40; ++second) {
    head.send("x");
    body.send("x");
    steady.send(std::string(500, 'x'));
    world.host.advance(1_s);
  }
  EXPECT_TRUE(head.received.starts_with("HTTP/1.1 408 ")) << head.received;
  EXPECT_TRUE(body.received.starts_with("HTTP/1.1 408 ")) << body.received;
  EXPECT_TRUE(head.closed && body.closed);
  EXPECT_EQ(steady.received, "");
  EXPECT_FALSE(steady.closed || idle.closed);
  world.host.advance(150_s);
  EXPECT_TRUE(idle.closed);
  EXPECT_EQ(idle.received, kHello);
}

// A stream is silent for as long as it likes, and so is a site.
TEST(Http1, WaitsForStreamsAndAnswers) {
  World world;
  Caller stream(world.host, world.address), late(world.host, world.address);
  stream.send("POST /stream HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n");
  late.send(get("/late"));
  world.host.advance(3600_s);
  EXPECT_FALSE(stream.closed || late.closed);
  world.state.late[0]->respond(200, {}, "x");
  late.leave();
  world.host.settle();
  EXPECT_FALSE(world.state.late[0]->is_open());
}

TEST(Http1, IdleConnectionsMakeRoomAndOthersDoNot) {
  World world({.connections_max = 2, .refused_max = 1});
  Caller idle(world.host, world.address), busy(world.host, world.address);
  busy.send(get("/late"));
  world.host.advance(1_s);
  EXPECT_TRUE(world.ask(get("/hello")).starts_with("HTTP/1.1 503 "));
  world.host.advance(10_s);
  EXPECT_FALSE(idle.closed);
  Caller next(world.host, world.address);
  next.send(get("/late"));
  world.host.settle();
  EXPECT_TRUE(idle.closed);
  EXPECT_FALSE(next.closed || busy.closed);
  world.host.advance(10_s);
  EXPECT_TRUE(world.ask(get("/hello")).starts_with("HTTP/1.1 503 "));
}

TEST(Http1, AHealthCheckReachesTheSiteOfAFullPort) {
  World world({.connections_max = 1, .refused_max = 1});
  Caller busy(world.host, world.address);
  busy.send(get("/late"));
  world.host.settle();
  Caller silent(world.host, world.address);
  world.host.settle();
  const std::string response = world.ask(get("/livez"));
  EXPECT_FALSE(response.starts_with("HTTP/1.1 503 "));
  EXPECT_TRUE(response.contains("connection: close"));
  EXPECT_EQ(world.state.asked.size(), 2u);
  EXPECT_TRUE(silent.closed);
  EXPECT_FALSE(busy.closed);
}

TEST(Http1, AFullPortServesItsMetricsAndReportsItsFirstRefusal) {
  int reports = 0;
  Limits limits{.connections_max = 1, .refused_max = 1};
  limits.on_crowded = [&reports] { ++reports; };
  World world(limits);
  Caller busy(world.host, world.address);
  busy.send(get("/late"));
  world.host.settle();
  EXPECT_EQ(reports, 0);
  EXPECT_FALSE(world.ask(get("/metrics")).starts_with("HTTP/1.1 503 "));
  EXPECT_TRUE(world.ask(get("/hello")).starts_with("HTTP/1.1 503 "));
  EXPECT_EQ(world.state.asked.size(), 2u);
  EXPECT_EQ(reports, 1);
}

TEST(Http1, RequestsUnderWayAreAnsweredBeforeThePortCloses) {
  World world;
  Caller idle(world.host, world.address), busy(world.host, world.address);
  idle.send(get("/hello"));
  busy.send(get("/late") + get("/hello"));
  world.host.settle();
  bool closed = false;
  world.front->close([&] { closed = true; });
  world.host.settle();
  EXPECT_TRUE(idle.closed);
  EXPECT_FALSE(busy.closed || closed);
  EXPECT_FALSE(Caller(world.host, world.address).is_connected());
  world.state.late[0]->respond(200, {}, "last");
  world.host.settle();
  EXPECT_TRUE(busy.closed && closed);
  EXPECT_EQ(busy.received, "HTTP/1.1 200 OK\r\ncontent-length: 4\r\nconnection: close\r\n\r\nlast");
}

TEST(Http1, HeadersOfAnAnswerCannotBeSplit) {
  World world;
  Caller caller(world.host, world.address);
  caller.send(get("/late"));
  world.host.settle();
  world.state.late[0]->respond(200, {{"a", "b\r\nset-cookie: c"}}, "x");
  world.host.settle();
  EXPECT_EQ(caller.received, "HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\nx");
}

}  // namespace
}  // namespace kahuna::gateway::http
