// The oracle on a node that loses and regains the leadership of meta while it reads the window.
#include "kahuna/node/clock/oracle.h"

#include <gtest/gtest.h>

#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

// A replica of meta that holds only the window's record.
class WindowReplica final : public Partitions, public Meta {
 public:
  explicit WindowReplica(Scheduler& scheduler) : scheduler_(scheduler) {}

  std::function<Result<>(Callback<void()> complete)> on_write;  // delays the reply

  void set_leads(bool leads) { leads_ = leads; }
  void store(std::string end) {
    record_.value = std::move(end);
    record_.revision = Revision(record_.revision.value() + 1);
  }

  bool leads() const override { return leads_; }
  Result<> read(ReadRequest&&, Reader&& reader) override {
    scheduler_.post([record = record_, reader = std::move(reader)]() mutable {
      reader.done(ReadAnswer{.record = std::move(record)});
    });
    return {};
  }
  Result<> propose(partition::Command command, Written done) override {
    if (!leads_) return fail(ErrorCode::kNotLeader, "another node leads");
    store(std::move(command.value));
    partition::Reply reply;
    reply.outcome = partition::Outcome::kDone;
    reply.revision = record_.revision;
    if (on_write) return on_write([reply, done = std::move(done)]() mutable { done(reply); });
    scheduler_.post([reply, done = std::move(done)]() mutable { done(std::move(reply)); });
    return {};
  }

  Result<> propose(PartitionId, partition::Command&& command, Written&& done) override {
    return propose(std::move(command), std::move(done));
  }
  NodeId leader_of(PartitionId) const override { return NodeId(leads_ ? 1 : 2); }
  void wake(PartitionId) override {}
  raft::Confirmation confirmation(PartitionId) const override { return {}; }
  Result<> transfer(PartitionId, NodeId, Moved) override { return {}; }
  partition::StateMachine* state() const override { return nullptr; }
  void failed(const Error& error) override { ADD_FAILURE() << error.text; }
  void visit_unapplied(const std::function<void(const raft::Entry&)>&) const override {}
  Watermark watermark() const override { return {}; }

 private:
  Scheduler& scheduler_;
  partition::Record record_;
  bool leads_ = true;
};

TEST(Oracle, AFormerLeaderIgnoresAWindowThatWasClosedLater) {
  node_test::ManualHost loop;
  WindowReplica meta(loop);
  Oracle oracle(loop.host(), meta, meta, [] { return WallTime(); }, [] { return false; });
  const Timestamp closed(kTimelineBegins.value() + 2), open(closed.value() + (uint64_t{1} << 40));
  Result<Timestamp> issued = Timestamp();
  const auto issue = [&] {
    oracle.issue({}, {}, [&](Result<Timestamp> result) { issued = std::move(result); });
  };

  meta.store(std::to_string(open.value()));
  issue();
  meta.store(std::to_string(closed.value()));
  meta.set_leads(false);
  loop.settle();
  EXPECT_FALSE(issued);

  meta.set_leads(true);
  issue();
  loop.settle();
  ASSERT_TRUE(issued);
  EXPECT_GT(*issued, closed);
  EXPECT_LT(*issued, open);
}

TEST(Oracle, IssuesTimestampsAlthoughEachWriteOutlastsItsWindow) {
  node_test::ManualHost loop;
  Clock& clock = *loop.host().clock;
  WindowReplica meta(loop);
  meta.on_write = [&](Callback<void()> complete) {
    clock.call_at(clock.now() + Duration::seconds(4), std::move(complete));
    return Result<>();
  };
  const auto wall = [&] {
    return WallTime() + Duration::seconds(1'800'000'000) + (clock.now() - Time());
  };
  Oracle oracle(loop.host(), meta, meta, wall, [] { return false; });
  int issued = 0;
  for (int second = 0; second < 30; ++second) {
    oracle.issue({}, {}, [&](const Result<Timestamp>& result) { issued += result ? 1 : 0; });
    loop.advance(Duration::seconds(1));
  }
  EXPECT_GE(issued, 20);
}

}  // namespace
}  // namespace kahuna::node
