#include "kahuna/node/transport/snapshot_streams.h"

#include <gtest/gtest.h>

#include "kahuna/node/options.h"
#include "tests/node/manual_host.h"
#include "tests/partition/replica.h"

namespace kahuna::node {
namespace {

// Its receiver is busy for every stream.
struct RefusedStreams : testing::Test, SnapshotStreams::Hooks {
  void send(const SnapshotPart& part) override {
    offered.insert(part.group);
    const SnapshotReply reply{part.group, part.to, part.from, part.stream, SnapshotAnswer::kBusy};
    host.post([this, reply] { streams.on_reply(reply); });
  }
  void stream_ended(PartitionId, ReplicaId, Term) override {}
  void was_committed(PartitionId, raft::LogPosition) override {}
  void read_failed(const Error& error) override { FAIL() << error.text; }
  void parts_due() override {
    host.post([this] { streams.send_due(); });
  }
  uint64_t log_bytes(PartitionId) const override { return 0; }
  bool quorum_awaits_snapshot(PartitionId /*group*/) const override { return is_awaited; }
  bool is_awaited = false;

  node_test::ManualHost host;
  partition::TestReplica replica;
  const Options options = [] {
    Options slow;
    slow.snapshot_bytes_per_second = 1000;
    return fitted(slow);
  }();
  SnapshotStreams streams{host.host(), *this, replica.engine(), options};
  std::set<PartitionId> offered;
};

TEST_F(RefusedStreams, LeaveBandwidthToLaterOnes) {
  replica.apply(partition::set_command("key", std::string(5000, 'v'), 1));
  partition::Descriptor descriptor = partition::whole_space();
  for (; descriptor.id <= PartitionId(3); descriptor.id = descriptor.id.next())
    streams.want({descriptor});
  host.advance(Duration::seconds(60));
  EXPECT_EQ(offered.size(), 3u);
}

TEST_F(RefusedStreams, AreNotPacedWhileAQuorumWaits) {
  replica.apply(partition::set_command("key", std::string(5000, 'v'), 1));
  is_awaited = true;
  partition::Descriptor descriptor = partition::whole_space();
  for (; descriptor.id <= PartitionId(2); descriptor.id = descriptor.id.next())
    streams.want({descriptor});
  host.advance(Duration::seconds(1));  // the rate would allow the second after 5 s
  EXPECT_EQ(offered.size(), 2u);
}

}  // namespace
}  // namespace kahuna::node
