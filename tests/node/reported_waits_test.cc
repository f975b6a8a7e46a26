// A leader reports a wait for a lock to the node that has forwarded the request.
#include <gtest/gtest.h>

#include <optional>
#include <utility>

#include "schemas/tables.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

class ForwardingNode final : public node::Responder {
 public:
  void answer(uint64_t /*id*/, Response&& response) override { waited = response.waited; }

  std::optional<bool> waited;
};

std::optional<bool> forward_put(TxnNode& leader, const std::string& key) {
  Request put;
  put.command = {.kind = CommandKind::kSet, .operation = TxnNode::next_id(), .key = key};
  put.forwarded = true;
  put.client = {.connection = 1, .work_us = 12};
  const auto sender = make_counted<ForwardingNode>();
  leader.service().ask(std::move(put), sender, 1);
  leader.advance(1_s);
  return sender->waited;
}

TEST(ReportedWaits, OnlyAWriteThatHasQueuedForALockReportsAWait) {
  TxnNode leader;
  const std::string key = leader.key_in(1);
  Request lock;
  lock.command = {.kind = partition::kTxnLock, .operation = TxnNode::next_id(), .key = key};
  lock.command.body = make_body([&](auto& builder) {
    const auto from = bytes_in(builder, partition::position_of(key));
    txn::LockBuilder terms(builder);
    terms.add_from(from);
    terms.add_exclusive(true);
    terms.add_lasts_ms(100);
    return terms.Finish();
  });
  leader.ask(std::move(lock));
  EXPECT_EQ(forward_put(leader, key), true);
  EXPECT_EQ(forward_put(leader, key), false);
}

}  // namespace
}  // namespace kahuna::node_test
