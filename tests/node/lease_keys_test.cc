// The limit of a lease counts only the keys that belong to it.
#include "kahuna/node/handlers/lease_keys.h"

#include <gtest/gtest.h>

#include "kahuna/partition/format/lease.h"
#include "schemas/leases_generated.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

TEST(LeaseKeys, ALeaseThatIsFullOfFormerKeysTakesAnother) {
  TxnNode node;
  node::Router router(node.host(), node.service());
  node::Leases ends(node.host(), router, node.service());
  const node::LeaseKeys keys(node.host(), node.fibers(), router, node.service(), ends);
  const std::string lease = partition::lease_name(99);
  const auto command = [&](partition::RequestKind kind, auto make) {
    OperationId id = TxnNode::next_id();
    id.birth = node.state_of(lease).last_stamp();
    return partition::Command{.kind = partition::kind_of(kind),
                              .operation = id,
                              .watermark = id.birth,
                              .key = lease,
                              .body = make_body(make)};
  };
  const auto attach = [&](const std::string& key) {
    return command(partition::RequestKind::LeaseAttach, [&](auto& builder) {
      return leases::CreateAttach(builder, partition::txn_body::bytes(builder, key));
    });
  };
  node.apply(command(partition::RequestKind::LeaseGrant,
                     [](auto& builder) { return leases::CreateGrant(builder, 3'600'000); }));
  for (size_t i = 0; i < partition::kLeaseKeysMax; ++i) node.apply(attach(std::to_string(i)));
  ASSERT_EQ(node.apply(attach("new")).outcome, partition::Outcome::kUnfit);

  const auto response = node.ask({.command = attach("new")});
  // The end of the lease spares the test the rest of the sweep.
  node.on_command = [&](const partition::Command&) {
    if (response->has_value())
      node.apply(command(partition::RequestKind::LeaseRevoke,
                         [](auto& builder) { return leases::CreateGrant(builder); }));
    return true;
  };
  node.advance(1_s);
  ASSERT_TRUE(response->has_value());
  EXPECT_EQ((*response)->answer, Answer::kDone) << (*response)->error.text;
  EXPECT_EQ(node.fibers().live(), 0U);
}

}  // namespace
}  // namespace kahuna::node_test
