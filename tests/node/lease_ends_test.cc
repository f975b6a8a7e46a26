// No response reports the end of a lease while one of its keys can be read.
#include <gtest/gtest.h>

#include "kahuna/node/handlers/lease_keys.h"
#include "kahuna/partition/format/lease.h"
#include "schemas/keys_generated.h"
#include "schemas/leases_generated.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

using partition::RequestKind;

class LeaseEnds : public testing::Test {
 protected:
  static constexpr uint64_t kLease = 99;

  LeaseEnds() {
    node_.apply(command(RequestKind::LeaseGrant));
    const std::string body = node_.apply(command(RequestKind::LeaseAttach)).body;
    const auto attached = Body<leases::Attached>::read(body);
    node_.apply({.kind = partition::kPut,
                 .operation = TxnNode::next_id(),
                 .key = "worker",
                 .value = "idle",
                 .body = make_body([&](auto& builder) {
                   return keys::CreatePut(builder, 0, false, kLease, (*attached)->place(),
                                          (*attached)->stamp());
                 })});
    node_.on_command = [this](const partition::Command& each) {
      return drops_keys_ || each.kind != partition::kLeaseDrop;
    };
  }

  static partition::Command command(RequestKind kind) {
    partition::Command made{.kind = partition::kind_of(kind),
                            .operation = TxnNode::next_id(),
                            .key = partition::lease_name(kLease)};
    if (kind == RequestKind::LeaseAttach)
      made.body = make_body([](auto& builder) {
        return leases::CreateAttach(builder, partition::txn_body::bytes(builder, "worker"));
      });
    else if (kind == RequestKind::LeaseShow)
      made.body = make_body([](auto& builder) { return leases::CreateShow(builder); });
    else
      made.body = make_body([](auto& builder) { return leases::CreateGrant(builder, 3'600'000); });
    return made;
  }

  TxnNode node_;
  node::Router router_{node_.host(), node_.service()};
  node::Leases leases_{node_.host(), router_, node_.service()};
  node::LeaseKeys keys_{node_.host(), node_.fibers(), router_, node_.service(), leases_};
  bool drops_keys_ = false;
};

TEST_F(LeaseEnds, EveryReportOfTheEndWaitsForTheKeys) {
  const partition::Command revocation = command(RequestKind::LeaseRevoke);
  std::vector<std::pair<TxnNode::Told, Answer>> reports;
  for (int retry = 0; retry < 2; ++retry)
    reports.emplace_back(node_.ask({.command = revocation, .timeout = 5_s}), Answer::kDone);
  for (const RequestKind kind : {RequestKind::LeaseRevoke, RequestKind::LeaseRenew,
                                 RequestKind::LeaseAttach, RequestKind::LeaseShow})
    reports.emplace_back(node_.ask({.command = command(kind), .timeout = 5_s}), Answer::kNotFound);
  node_.advance(1_s);
  ASSERT_TRUE(node_.state_of("worker").get("worker")->has_value());
  for (const auto& [response, answer] : reports) EXPECT_FALSE(response->has_value());

  drops_keys_ = true;
  node_.advance(1_s);
  EXPECT_FALSE(node_.state_of("worker").get("worker")->has_value());
  for (const auto& [response, answer] : reports) {
    ASSERT_TRUE(response->has_value());
    EXPECT_EQ((*response)->answer, answer) << (*response)->error.text;
  }
  EXPECT_EQ(leases_.ending(), 0U);
}

TEST_F(LeaseEnds, ARevocationWhoseKeysStayHasAnUnknownOutcome) {
  const auto response = node_.ask({.command = command(RequestKind::LeaseRevoke), .timeout = 1_s});
  node_.advance(2_s);
  ASSERT_TRUE(response->has_value());
  EXPECT_EQ((*response)->error.code, ErrorCode::kUnknown);
  EXPECT_TRUE((*response)->error.text.contains("still being deleted"));
}

}  // namespace
}  // namespace kahuna::node_test
