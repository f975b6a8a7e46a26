// What a client makes of answers to its transactions; real servers answer in tests/cluster.
#include "kahuna/client/transactions.h"

#include <gtest/gtest.h>

#include "tests/client/fake_node.h"

namespace kahuna::client {
namespace {

using namespace literals;
using testing::Asked;
using testing::FakeNode;
using testing::MemoryHost;
using testing::Told;

const Address kNode{"10.0.0.1", 2073};

class TransactionsOfAClient : public ::testing::Test {
 protected:
  TransactionsOfAClient() { client_ = Client::create(world_.host(), {.endpoints = {kNode}}); }

  // Each writes one key, and counts how it ends.
  void begin_both() {
    Plan plan;
    plan.then.push_back({.what = Step::What::kPut, .key = "planned", .value = "v"});
    carry_out(world_.host(), *client_, plan, std::nullopt, [this](Result<PlanReply> reply) {
      ++ended_;
      error_ = reply ? ErrorCode::kOk : reply.error().code;
    });
    run(
        world_.host(), *client_, {},
        [](Transaction& txn, Callback<void(Result<>)> end) {
          txn.put("written", "v");
          end({});
        },
        [this](Result<Committed> committed) {
          ++ended_;
          error_ = committed ? ErrorCode::kOk : committed.error().code;
        });
  }

  MemoryHost world_;
  FakeNode node_{world_, kNode};
  std::unique_ptr<Client> client_;
  int ended_ = 0;
  ErrorCode error_ = ErrorCode::kOk;
};

TEST_F(TransactionsOfAClient, AConflictIsFollowedByAnotherOperationUntilTheirTimeIsOver) {
  node_.script = [](const Asked&) { return Told{.outcome = wire::Outcome::NotSet}; };
  begin_both();
  world_.advance(4_s);
  EXPECT_EQ(ended_, 0);
  ASSERT_GT(node_.asked.size(), 10u);
  EXPECT_LT(node_.asked.size(), 500u) << "it backs off";
  std::set<uint64_t> commits;
  for (const Asked& each : node_.asked)
    EXPECT_TRUE(each.kind == wire::RequestKind::TxnClaim ||
                commits.insert(each.operation.sequence).second);
  world_.advance(2_s);
  EXPECT_EQ(ended_, 2);
  EXPECT_EQ(error_, ErrorCode::kTimeout);
}

TEST_F(TransactionsOfAClient, RetryAfterALostReply) {
  node_.script = [this](const Asked&) -> std::optional<Told> {
    if (node_.asked.size() > 1) return Told{.replayed = true};
    node_.close_all();
    return std::nullopt;
  };
  run(
      world_.host(), *client_, {},
      [](Transaction& txn, Callback<void(Result<>)> end) {
        txn.put("written", "v");
        end({});
      },
      [this](Result<Committed> committed) {
        ++ended_;
        EXPECT_TRUE(committed && committed->replayed);
      });
  world_.advance(3_s);
  EXPECT_EQ(ended_, 1);
  ASSERT_EQ(node_.asked.size(), 2u);
  EXPECT_EQ(node_.asked[0].operation, node_.asked[1].operation);
}

TEST_F(TransactionsOfAClient, EndWithTheirClient) {
  node_.script = [](const Asked&) { return Told{.outcome = wire::Outcome::NotSet}; };
  begin_both();
  world_.settle();  // both wait for their next attempts
  client_.reset();
  world_.advance(10_s);
  EXPECT_EQ(ended_, 0);
}

}  // namespace
}  // namespace kahuna::client
