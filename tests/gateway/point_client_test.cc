// Clients of single keys over HTTP and gRPC, against a port that answers when the test says so.
#include <gtest/gtest.h>

#include <deque>

#include "kahuna/gateway/server/server.h"
#include "kahuna/protocol_clients/grpc_client.h"
#include "kahuna/protocol_clients/http_client.h"
#include "net/codec/grpc/frames.h"
#include "net/codec/grpc/message.h"
#include "tests/client/memory_host.h"

namespace kahuna::client {
namespace {

namespace http = gateway::http;

constexpr Duration kTimeout = Duration::seconds(4);

struct Request {
  http::Head head;
  std::string body;
  std::shared_ptr<http::Response> response;
};

class SiteState final : public http::Site {
 public:
  explicit SiteState(std::deque<Request>& requests) : requests_(requests) {}
  std::unique_ptr<http::Exchange> open(http::Head head,
                                       std::shared_ptr<http::Response> response) override {
    return http::collect(
        std::move(head), std::move(response), 1'000'000,
        [this](http::Head its, std::string body, std::shared_ptr<http::Response> back) {
          requests_.push_back({std::move(its), std::move(body), std::move(back)});
        });
  }

 private:
  std::deque<Request>& requests_;
};

struct World {
  World() {
    front = *http::serve_http(host.host(), address, std::make_unique<SiteState>(requests));
  }

  Options options() const { return {.endpoints = {address}, .timeout = kTimeout}; }
  Request next() {
    host.settle();
    EXPECT_FALSE(requests.empty());
    Request first = std::move(requests.front());
    requests.pop_front();
    return first;
  }

  const Address address{"node", 8081};
  testing::MemoryHost host;
  std::deque<Request> requests;
  std::unique_ptr<node::Frontend> front;
};

// The end of an operation.
template <class T>
struct Recorded {
  std::optional<Result<T>> result;
  Callback<void(Result<T>)> done() {
    return [this](Result<T> its) { result.emplace(std::move(its)); };
  }
  ErrorCode error() const { return result && !*result ? result->error().code : ErrorCode::kOk; }
};

void reply(const Request& request, const gateway::grpc::Writer& message) {
  gateway::grpc::Writer copy = message;
  const std::string bytes = copy.take();
  request.response->begin(200, {{"content-type", "application/grpc"}});
  request.response->send(gateway::grpc::frame_head(bytes.size()) + bytes);
  request.response->end({{"grpc-status", "0"}});
}

TEST(HttpClient, WritesConditionsAsETags) {
  World world;
  const auto client = make_http_client(world.host.host(), world.options(), /*by_key=*/true);
  Recorded<WriteReply> refused, written;
  client->set("a b/c", "1", {.if_revision = Revision(4)}, refused.done());
  client->set("a", "2", {.if_absent = true}, written.done());
  const Request first = world.next();
  EXPECT_EQ(first.head.method + " " + first.head.path, "PUT /v1/keys/a%20b/c");
  EXPECT_EQ(first.head["if-match"], "\"4\"");
  first.response->respond(412, {{"etag", "\"7\""}}, "{}");
  const Request second = world.next();
  EXPECT_EQ(second.head["if-none-match"], "*");
  EXPECT_EQ(second.body, "2");
  second.response->respond(200, {{"etag", "\"0\""}}, "{}");
  world.host.settle();
  ASSERT_TRUE(refused.result && *refused.result && written.result && *written.result);
  EXPECT_FALSE((*refused.result)->done);
  EXPECT_EQ((*refused.result)->revision, Revision(7));
  EXPECT_TRUE((*written.result)->done);
  EXPECT_EQ((*written.result)->revision, Revision(0));
}

TEST(HttpClient, ReadsTheFieldsOfTheFirstKahuna) {
  World world;
  const auto client = make_http_client(world.host.host(), world.options());
  Recorded<std::optional<Value>> found, absent;
  client->get("a", {}, found.done());
  client->get("b", {}, absent.done());
  world.next().response->respond(
      200, {},
      R"({"type":3,"value":"InJldmlzaW9uIjo5","revision":2,"expires":{"n":0,"l":0,"c":0},)"
      R"("lastModified":{"n":0,"l":1700000000000,"c":5}})");
  world.next().response->respond(200, {}, R"({"type":103,"value":null,"revision":0})");
  world.host.settle();
  ASSERT_TRUE(found.result && *found.result && **found.result);
  EXPECT_EQ((**found.result)->value, "\"revision\":9");
  EXPECT_EQ((**found.result)->revision, Revision(2));
  EXPECT_EQ((**found.result)->version.value(), (uint64_t{1700000000000} << 16) + 5);
  ASSERT_TRUE(absent.result && *absent.result);
  EXPECT_FALSE(**absent.result);
}

TEST(HttpClient, ReportsUnknownOutcomes) {
  const std::pair<int, ErrorCode> kStatuses[] = {
      {503, ErrorCode::kUnavailable}, {500, ErrorCode::kUnknown}, {400, ErrorCode::kInvalid}};
  for (const auto& [status, code] : kStatuses) {
    World world;
    const auto client = make_http_client(world.host.host(), world.options(), /*by_key=*/true);
    Recorded<WriteReply> received;
    client->remove("a", {}, received.done());
    world.next().response->respond(status, {}, "text\n");
    world.host.settle();
    EXPECT_EQ(received.error(), code) << status;
  }
}

TEST(PointClient, AWriteWithoutAnAnswerMayHaveHappened) {
  using Make = std::unique_ptr<PointClient> (*)(Host&, const Options&);
  const Make kClients[] = {
      [](Host& host, const Options& options) { return make_http_client(host, options); },
      make_grpc_client};
  for (const Make make : kClients) {
    for (const bool is_cut : {false, true}) {
      World world;
      const auto client = make(world.host.host(), world.options());
      Recorded<WriteReply> put;
      Recorded<std::optional<Value>> got;
      client->set("a", "1", {}, put.done());
      client->get("a", {}, got.done());
      world.host.settle();
      EXPECT_FALSE(put.result);
      is_cut ? world.host.cut(world.address) : world.host.advance(kTimeout);
      world.host.settle();
      EXPECT_EQ(put.error(), ErrorCode::kUnknown);
      EXPECT_NE(got.error(), ErrorCode::kOk);
      EXPECT_FALSE(client->is_open());
    }
  }
}

TEST(PointClient, AWriteThatWasNeverSentHasNotHappened) {
  World world;
  world.host.fault(world.address).refuse = true;
  const auto client = make_grpc_client(world.host.host(), world.options());
  Recorded<WriteReply> put;
  client->set("a", "1", {}, put.done());
  world.host.settle();
  ASSERT_TRUE(put.result);
  EXPECT_EQ(did_it_happen(put.error()), Happened::kNo);
}

TEST(GrpcClient, OneLateRequestLeavesTheOthersAlone) {
  World world;
  const auto client = make_grpc_client(world.host.host(), world.options());
  Recorded<WriteReply> late, quick;
  client->set("a", "1", {.if_value = "0"}, late.done());
  const Request first = world.next();
  EXPECT_EQ(first.head["grpc-timeout"], "4000m");
  const gateway::grpc::Fields fields(std::string_view(first.body).substr(5));
  EXPECT_EQ(fields.text(6), "0");
  EXPECT_EQ(fields.number(8), 16);
  world.host.advance(kTimeout / 2);
  client->set("b", "1", {}, quick.done());
  reply(world.next(), gateway::grpc::Writer().number(3, 6).number(5, 1700000000000));
  world.host.settle();
  ASSERT_TRUE(quick.result && *quick.result);
  EXPECT_EQ((*quick.result)->revision, Revision(6));
  world.host.advance(kTimeout / 2);
  world.host.settle();
  EXPECT_EQ(late.error(), ErrorCode::kUnknown);
  EXPECT_FALSE(first.response->is_open());
  EXPECT_TRUE(client->is_open());
}

}  // namespace
}  // namespace kahuna::client
