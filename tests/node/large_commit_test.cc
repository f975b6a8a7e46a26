// Transactions that arrive in pieces.
#include <gtest/gtest.h>

#include "kahuna/node/client/router_sender.h"
#include "kahuna/txn/attempt.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

struct LargeWorld final : txn::RequestSender {
  static constexpr size_t kKeys = 5000;
  using Outcome = Result<std::optional<txn::Committed>>;

  static std::string key(size_t number) { return "k" + std::to_string(number); }
  void ask(txn::Request request, Callback<void(Result<txn::Reply>)> done) override {
    if (on_request) on_request(request);
    sender.ask(std::move(request), std::move(done));
  }
  Outcome commit(txn::Attempt& attempt, const std::string& value) {
    for (size_t i = 0; i < kKeys; ++i) attempt.put(key(i), value);
    Outcome outcome = fail(ErrorCode::kClosed, "no response");
    attempt.commit([&](Outcome its) { outcome = std::move(its); });
    node.advance(200_ms);
    return outcome;
  }
  // All commits have one operation id.
  Outcome commit(const std::string& value) {
    txn::Attempt attempt(*this, {});
    return commit(attempt, value);
  }
  size_t count(const std::string& value) {
    size_t found = 0;
    for (size_t i = 0; i < kKeys; ++i) {
      const auto record = node.state_of(key(i)).get(key(i));
      found += *record && (*record)->value == value ? 1 : 0;
    }
    return found;
  }
  // Runs `task` before the tenth Prepare.
  void amid_prepares(const std::function<void()>& task) {
    node.on_command = [this, task](const partition::Command& command) {
      if (command.kind == partition::kPrepare && ++prepares == 10) task();
      return true;
    };
  }
  void forget_operations() {
    for (uint64_t i = 0; i < 200; ++i)
      node.apply({.kind = CommandKind::kSet,
                  .operation = {9, i + 1, Watermark(i + 1)},
                  .key = node.key_in(node.state_of(key(0)).descriptor().id.value(), "other")});
  }

  TxnNode node{{.operation_records_max = 64, .reply_kept_ms = 0}, nullptr, txn::kEntryBytesMax};
  const OperationId id = TxnNode::next_id();
  node::Router router{node.host(), node.service()};
  node::RouterSender sender{router,
                            node.host().random("large"),
                            id,
                            TxnNode::next_id,
                            Timestamp(),
                            node.host().clock->now() + 60_s,
                            /*ephemeral=*/false};
  std::function<void(txn::Request&)> on_request;
  uint64_t prepares = 0;
};

TEST(LargeCommit, WritesSmallEntriesAndLeavesNothing) {
  LargeWorld world;
  size_t largest = 0;
  world.node.on_command = [&](const partition::Command& command) {
    largest = std::max(largest, command.body.size());
    return true;
  };
  const std::string value(1000, 'v');
  EXPECT_TRUE(world.commit(value).value());
  EXPECT_EQ(world.count(value), LargeWorld::kKeys);
  EXPECT_LT(largest, 128u << 10);
  EXPECT_TRUE(world.node.is_tidy());
  EXPECT_EQ(world.node.service().budget()->used(), 0u);
}

TEST(LargeCommit, AnOperationRunsOnce) {
  LargeWorld world;
  ASSERT_TRUE(world.commit("first").value());
  EXPECT_TRUE(world.commit("second").value().value().replayed);
  EXPECT_EQ(world.count("first"), LargeWorld::kKeys);
  EXPECT_TRUE(world.node.is_tidy());
}

TEST(LargeCommit, AMissingPieceAbortsIt) {
  for (int missing = 0; missing < 5; ++missing) {
    LargeWorld world;
    world.on_request = [missing, sent = 0](txn::Request& request) mutable {
      if (sent++ == missing) request.key = "elsewhere";
    };
    EXPECT_FALSE(world.commit("v").value());
    EXPECT_EQ(world.count("v"), 0u);
    world.node.advance(10_s);
    EXPECT_EQ(world.node.service().budget()->used(), 0u);
  }
}

TEST(LargeCommit, AChangeOfAnyReadIsAConflict) {
  for (const int changed : {0, 999, 1500, 2999}) {
    LargeWorld world;
    txn::Attempt attempt(world, {});
    for (int i = 0; i < 3000; ++i) attempt.get("read" + std::to_string(i), [](const auto&) {});
    world.node.advance(10_ms);
    world.node.write_now("read" + std::to_string(changed), "new", /*ephemeral=*/false);
    EXPECT_FALSE(world.commit(attempt, "v").value());
    EXPECT_EQ(world.count("v"), 0u);
    EXPECT_TRUE(world.node.is_tidy());
  }
}

TEST(LargeCommit, AReservationDelaysOnlyItsKeysAndExpires) {
  LargeWorld world;
  txn::Attempt attempt(world, {.restarts = true});
  attempt.get("k7", [](const auto&) {});
  world.node.advance(10_ms);
  world.node.write_now("k7", "new", /*ephemeral=*/false);
  ASSERT_FALSE(world.commit(attempt, "v").value());
  const auto reserved = world.node.put("k8", "w"), other = world.node.put("other", "w");
  world.node.settle();
  EXPECT_FALSE(*reserved);
  EXPECT_TRUE(*other && (*other)->ok());
  world.node.advance(2_s);
  EXPECT_TRUE(*reserved && (*reserved)->ok());
}

TEST(LargeCommit, GivingUpEndsTheReservation) {
  LargeWorld world;
  txn::Attempt attempt(world, {.restarts = true});
  attempt.get("k7", [](const auto&) {});
  world.node.advance(10_ms);
  world.node.write_now("k7", "new", /*ephemeral=*/false);
  ASSERT_FALSE(world.commit(attempt, "v").value());
  const auto reserved = world.node.put("k8", "w");
  attempt.give_up();
  world.node.advance(1_ms);
  EXPECT_TRUE(*reserved && (*reserved)->ok());
}

TEST(LargeCommit, OutlastsTheMemoryOfOperations) {
  LargeWorld world;
  world.amid_prepares([&] {
    world.forget_operations();
    EXPECT_TRUE(world.node.state_of("k0").is_too_old(world.id));
  });
  EXPECT_TRUE(world.commit("v").value());
  EXPECT_EQ(world.count("v"), LargeWorld::kKeys);
}

TEST(LargeCommit, YieldsToAForgottenRunOfItsOperation) {
  LargeWorld world;
  world.amid_prepares([&] {
    ASSERT_EQ(world.node.apply(commit_command(world.id, "k0", partition::TxnCommit{})).outcome,
              partition::Outcome::kDone);
    world.forget_operations();
  });
  EXPECT_EQ(world.commit("v").error().code, ErrorCode::kTooOld);
  EXPECT_EQ(world.count("v"), 0u);
  EXPECT_TRUE(world.node.is_tidy());
}

TEST(LargeCommit, FollowsASplit) {
  LargeWorld world;
  world.amid_prepares([&] {
    for (uint64_t partition = 1; partition <= 4; ++partition)
      world.node.split(world.node.key_in(partition));
    world.node.learn();
  });
  EXPECT_TRUE(world.commit("v").value());
  EXPECT_EQ(world.count("v"), LargeWorld::kKeys);
  EXPECT_TRUE(world.node.is_tidy());
}

}  // namespace
}  // namespace kahuna::node_test
