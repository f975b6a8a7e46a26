// One replica that is its group's only voter, without Groups and without any part. Its log is durable at once.
#pragma once

#include <gtest/gtest.h>

#include "kahuna/engine/memory_engine.h"
#include "kahuna/node/expiry/expiry_pace.h"
#include "kahuna/node/replica/disk/disk_watch.h"
#include "kahuna/node/replica/options.h"
#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/partition/format/map.h"
#include "kahuna/raft/recovery.h"
#include "tests/node/manual_host.h"

namespace kahuna::node {

class ReplicaFixture : public testing::Test, public GroupHooks {
 public:
  using Outcomes = std::map<Token, std::optional<ErrorCode>>;  // none: success

  ReplicaFixture() {
    table.set_level(kCurrentSemanticLevel);
    elect();
  }

  void elect() {
    group.replica.campaign(turns.now());
    step();
    table.begin_term(group);
  }
  void step(const std::function<void(const raft::Ready&)>& on_ready = {}) {
    for (raft::Ready ready; group.replica.has_ready();) {
      group.replica.take_ready(ready);
      if (ready.persist) group.replica.persisted(turns.now(), ready.persist->id);
      committed.insert(committed.end(), ready.committed.begin(), ready.committed.end());
      if (on_ready) on_ready(ready);
    }
  }
  static partition::Command put(uint64_t number) {
    return {.operation = {.client = 7, .sequence = number},
            .key = "k",
            .value = std::to_string(number)};
  }

  void send(const raft::Message&) override {}
  void messages_sent() override {}
  void on_write(Token token, Result<partition::Reply>&& reply) override { note(token, reply); }
  void on_read(Token token, Result<> granted) override { note(token, granted); }
  void on_transfer(Token, Result<>) override {}
  void publish(ReplicaEvent) override {}
  void request_timestamp(uint64_t request, bool) override { timestamp_requests.push_back(request); }

  node_test::ManualHost turns;
  ReplicaOptions options;
  std::unique_ptr<engine::Engine> engine = engine::make_volatile_engine(turns);
  GroupTable table{turns.host(), *this, [] {}};
  DiskWatch disk{turns, [](DiskWatch::Part) {}, [](std::string_view) {}};
  ExpiryPace pace;
  Group& group = table.add(make_group());
  std::vector<raft::Entry> committed;
  Outcomes outcomes;
  std::vector<uint64_t> timestamp_requests;

 private:
  std::unique_ptr<Group> make_group() {
    const ReplicaId self{NodeId(1), 1};
    const partition::Descriptor range = partition::founding_descriptors(1)[1];
    raft::Recovered log = raft::recover({}, {}, {}, raft::kFoundingBase);
    log.configuration.voters = {self};
    return std::make_unique<Group>(
        0, range.id,
        raft::Replica(options.raft, range.id, self, log, turns.host().random("raft"), turns.now()),
        partition::StateMachine::open(*engine, range).value(), log.applied);
  }
  void note(Token token, const auto& result) {
    EXPECT_FALSE(outcomes.contains(token));
    outcomes[token] = result ? std::nullopt : std::optional(result.error().code);
  }
};

}  // namespace kahuna::node
