// A waiter that sends several requests.
#include "kahuna/node/handlers/lock_queues.h"

#include <gtest/gtest.h>

#include "schemas/locks_generated.h"
#include "schemas/tables.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

class LockQueuesTest : public testing::Test {
 protected:
  // The only waiter times out, and repeats its request after the pause and behind another waiter.
  std::string next_holder(Duration pause) {
    acquire("holder", 0);
    acquire("first", 100);
    node_.advance(pause);
    const auto second = acquire("second", 3'000), first = acquire("first", 3'000);
    unlock("holder");
    const auto holds = [](const auto& reply) {
      return *reply && (*reply)->answer == Answer::kDone;
    };
    return std::string(holds(first) ? "first" : "") + (holds(second) ? "second" : "");
  }

  TxnNode::Told acquire(std::string_view owner, uint64_t wait_ms, bool shared = false,
                        uint32_t limit = 0) {
    return send(partition::kLock, make_body([&](auto& builder) {
                  return locks::CreateAcquire(builder, bytes_in(builder, owner), /*ttl_ms=*/60'000,
                                              shared, /*about=*/0, wait_ms, /*attempt=*/0, limit);
                }));
  }
  void unlock(std::string_view owner) {
    send(partition::kUnlock, make_body([&](auto& builder) {
           return locks::CreateOwner(builder, bytes_in(builder, owner));
         }));
  }
  void advance(Duration time) { node_.advance(time); }
  uint32_t waiting() const { return queues_.waiting(std::string(partition::kLockPrefix) + "job"); }

 private:
  TxnNode::Told send(CommandKind kind, std::string body) {
    Request request{.command = {.kind = kind,
                                .operation = TxnNode::next_id(),
                                .key = std::string(partition::kLockPrefix) + "job"}};
    request.command.body = std::move(body);
    request.timeout = 5_s;
    auto reply = node_.ask(std::move(request));
    node_.settle();
    return reply;
  }

  TxnNode node_;
  node::LockQueues queues_{node_.host(), node_.service()};
};

TEST_F(LockQueuesTest, TheOnlyWaiterKeepsItsPlace) {
  EXPECT_EQ(next_holder(1_s), "first");
}

TEST_F(LockQueuesTest, AKeptPlaceExpires) {
  EXPECT_EQ(next_holder(node::LockQueues::kPlaceKept + 1_s), "second");
}

TEST_F(LockQueuesTest, AnOwnerWithTwoRequestsCountsOnce) {
  acquire("holder", 0);
  acquire("retries", 100);
  acquire("retries", 3'000);
  acquire("other", 3'000);
  EXPECT_EQ(waiting(), 2u);
  unlock("other");
  EXPECT_EQ(waiting(), 1u);
}

TEST_F(LockQueuesTest, AnOwnerThatGivesUpEndsAllItsRequests) {
  acquire("holder", 0);
  const auto first = acquire("retries", 3'000), second = acquire("retries", 3'000);
  const auto other = acquire("other", 3'000);
  unlock("retries");
  unlock("holder");
  ASSERT_TRUE(*first && *second && *other);
  EXPECT_FALSE((*first)->ok());
  EXPECT_FALSE((*second)->ok());
  EXPECT_EQ((*other)->answer, Answer::kDone);
  EXPECT_EQ(waiting(), 0u);
}

TEST_F(LockQueuesTest, EachFreePermitGoesToTheNextWaiter) {
  std::vector<TxnNode::Told> replies;
  for (const char* owner : {"a", "b", "c", "d", "e"})
    replies.push_back(acquire(owner, 3'000, /*shared=*/false, /*limit=*/2));
  const auto granted = [&] {
    std::string each;
    for (const auto& reply : replies)
      each += *reply && (*reply)->answer == Answer::kDone ? 'y' : '-';
    return each;
  };
  EXPECT_EQ(granted(), "yy---");
  unlock("b");
  EXPECT_EQ(granted(), "yyy--");
  unlock("");
  EXPECT_EQ(granted(), "yyyyy");
}

TEST_F(LockQueuesTest, AReaderThatWaitsNoLongerPassesNoWriter) {
  acquire("reader", 0, /*shared=*/true);
  acquire("writer", 3'000);
  const auto at_once = acquire("tries", 0, /*shared=*/true),
             late = acquire("times out", 100, /*shared=*/true);
  advance(1_s);
  ASSERT_TRUE(*at_once && *late);
  EXPECT_EQ((*at_once)->answer, Answer::kNotSet);
  EXPECT_EQ((*late)->answer, Answer::kNotSet);
}

TEST_F(LockQueuesTest, AllReadersFollowAWriter) {
  acquire("writer", 0);
  for (const char* owner : {"a", "b", "c"}) acquire(owner, 3'000, /*shared=*/true);
  acquire("next writer", 3'000);
  EXPECT_EQ(waiting(), 4u);
  unlock("writer");
  EXPECT_EQ(waiting(), 1u);
}

}  // namespace
}  // namespace kahuna::node_test
