// The hold of a long listing, and the calls whose arguments the client corrects or refuses.
#include "kahuna/client/snapshot_hold.h"

#include <gtest/gtest.h>

#include "kahuna/client/keys.h"
#include "kahuna/client/leases.h"
#include "schemas/body.h"
#include "schemas/leases_generated.h"
#include "tests/client/fake_node.h"

namespace kahuna::client {
namespace {

using namespace literals;

class OneNode : public ::testing::Test {
 protected:
  OneNode() {
    node_.script = [](const testing::Asked&) { return testing::Told(); };
  }

  testing::MemoryHost world_;
  testing::FakeNode node_{world_, {"10.0.0.1", 2073}};
  std::unique_ptr<Client> client_ = Client::create(world_.host(), {.endpoints = {node_.address()}});
};

TEST_F(OneNode, AHoldIsRenewedUntilItsRelease) {
  SnapshotHold hold(world_.host(), *client_, timestamp_of(1'800'000'000'000));
  for (int i = 0; i < 3; ++i) {
    node_.asked.clear();
    world_.advance(SnapshotHold::kLifetime / 2);
    ASSERT_FALSE(node_.asked.empty());
    EXPECT_EQ(node_.asked.back().kind, wire::RequestKind::Hold);
  }
  node_.asked.clear();
  bool is_released = false;
  hold.release([&](const Result<WriteReply>& reply) { is_released = reply.has_value(); });
  world_.advance(SnapshotHold::kLifetime);
  EXPECT_TRUE(is_released);
  EXPECT_EQ(node_.asked.size(), 1U);
}

TEST_F(OneNode, AHoldOutlastsAnOutageAndEndsWithItsOwner) {
  world_.fault(node_.address()).refuse = true;
  auto hold = std::make_unique<SnapshotHold>(world_.host(), *client_, timestamp_of(1));
  world_.advance(15_s);
  world_.fault(node_.address()).refuse = false;
  world_.advance(10_s);
  EXPECT_EQ(node_.asked.size(), 1U);
  hold.reset();
  world_.advance(SnapshotHold::kLifetime);
  EXPECT_EQ(node_.asked.size(), 1U);
}

// A merge of the key's partition outdates an attachment, although its lease is alive.
TEST_F(OneNode, APutAttachesItsKeyAgainWhileTheLeaseIsAlive) {
  for (const bool is_alive : {true, false}) {
    node_.asked.clear();
    node_.script = [&](const testing::Asked& request) -> testing::Told {
      if (request.kind == wire::RequestKind::LeaseAttach)
        return {
            .outcome =
                is_alive || node_.asked.size() == 1 ? wire::Outcome::Done : wire::Outcome::NotFound,
            .body = make_body([](auto& builder) { return leases::CreateAttached(builder, 1, 1); })};
      if (node_.asked.size() > 2) return {};
      return {.error = ErrorCode::kInvalid,
              .text = "its lease has ended, or must be attached anew"};
    };
    std::optional<bool> is_written;
    put_under_lease(*client_, "k", "v", 7, {},
                    [&](const Result<WriteReply>& reply) { is_written = reply.has_value(); });
    world_.advance(1_s);
    EXPECT_EQ(is_written, is_alive);
    EXPECT_EQ(node_.asked.size(), is_alive ? 4U : 3U);
  }
}

TEST_F(OneNode, APutDoesNotCallALeaseEndedThatTakesEachAttachment) {
  node_.script = [](const testing::Asked& request) -> testing::Told {
    if (request.kind != wire::RequestKind::LeaseAttach)
      return {.error = ErrorCode::kInvalid,
              .text = "its lease has ended, or must be attached anew"};
    return {.outcome = wire::Outcome::Done,
            .body = make_body([](auto& builder) { return leases::CreateAttached(builder, 1, 1); })};
  };
  ErrorCode code = ErrorCode::kOk;
  put_under_lease(*client_, "k", "v", 7, {}, [&](const Result<WriteReply>& reply) {
    if (!reply) code = reply.error().code;
  });
  world_.advance(1_s);
  EXPECT_EQ(code, ErrorCode::kUnavailable);
}

TEST_F(OneNode, ABucketMayEndWithASlash) {
  node_.script = [](const testing::Asked& request) {
    testing::Told response;
    if (request.key == "fruit" || request.key == "odd/")
      response.items = {{request.key + "/1", "v"}};
    return response;
  };
  std::vector<std::string> keys;
  const auto collect = [&](Result<Page> page) { keys.push_back(page.value().items.at(0).key); };
  for (const auto& [bucket, cursor] :
       {std::pair{"fruit/", ""}, {"fruit/", "fruit/0"}, {"odd/", ""}}) {
    client_->scan(bucket, cursor, 10, std::nullopt, collect);
    world_.advance(1_s);
  }
  EXPECT_EQ(keys, (std::vector<std::string>{"fruit/1", "fruit/1", "odd//1"}));
}

TEST_F(OneNode, ArgumentsThatCannotBeMeantAreRefusedAfterTheCall) {
  std::vector<ErrorCode> codes;
  const auto collect = [&](const auto& reply) {
    codes.push_back(reply ? ErrorCode::kOk : reply.error().code);
  };
  put(*client_, "k", "v", {.ttl = Duration()}, collect);
  put(*client_, "k", "v", {.ttl = 1_s, .keep_ttl = true}, collect);
  extend(*client_, "k", Duration::seconds(-1), std::nullopt, collect);
  read(*client_, "k", {.revision = Revision(-2)}, collect);
  const auto without_endpoints = Client::create(world_.host(), {});
  without_endpoints->get("k", std::nullopt, collect);
  EXPECT_TRUE(codes.empty());
  world_.advance(1_s);
  EXPECT_EQ(codes, std::vector(5, ErrorCode::kInvalid));
  EXPECT_TRUE(node_.asked.empty());
}

}  // namespace
}  // namespace kahuna::client
