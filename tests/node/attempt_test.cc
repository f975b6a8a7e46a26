// An attempt, as the C++ client and scripts use it.
#include "kahuna/txn/attempt.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "kahuna/node/client/router_sender.h"
#include "schemas/keys_generated.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

struct AttemptWorld {
  void read_both(txn::Attempt& attempt) {
    for (const std::string& key : {first, second}) {
      attempt.get(key, [](const auto& found) { EXPECT_TRUE(found); });
      node.advance(10_ms);
    }
  }
  bool commits(txn::Attempt& attempt) {
    bool committed = false;
    attempt.commit([&](const auto& outcome) { committed = outcome && *outcome; });
    node.advance(1_s);
    return committed;
  }

  TxnNode node;
  node::Router router{node.host(), node.service()};
  node::RouterSender sender{router,
                            node.host().random("asks"),
                            TxnNode::next_id(),
                            TxnNode::next_id,
                            Timestamp(),
                            node.host().clock->now() + 60_s,
                            /*ephemeral=*/false};
  const std::string first = node.key_in(1), second = node.key_in(2);
};

RC_GTEST_PROP(Attempt, OverlappingReadsAndLocksAllEnd,
              (bool locks, const std::vector<uint8_t>& calls)) {
  AttemptWorld world;
  txn::Attempt attempt(world.sender, {.locks = locks});
  size_t open = 0;
  const auto done = [&](const auto& result) { open -= result ? 1 : 0; };
  for (const uint8_t call : calls) {
    const std::string key = world.node.key_in(call / 8 % 4 + 1);
    open += call % 8 < 6 ? 1 : 0;
    switch (call % 8) {
      case 0: attempt.lock(key, txn::LockMode::kExclusive, done); break;
      case 1: attempt.lock_bucket("b", "", "", txn::LockMode::kShared, done); break;
      case 2: attempt.scan("b", {}, done); break;
      case 6: attempt.put(key, "value"); break;
      case 7: world.node.advance(1_ms); break;
      default: attempt.get(key, done);
    }
  }
  world.node.advance(1_s);
  RC_ASSERT(open == 0u);
  RC_ASSERT(world.commits(attempt));
}

bool read_after_reads_and_a_lock_ends() {
  AttemptWorld world;
  txn::Attempt attempt(world.sender, {});
  world.read_both(attempt);
  attempt.lock(world.first, txn::LockMode::kExclusive,
               [](const auto& locked) { EXPECT_TRUE(locked); });
  world.node.advance(10_ms);
  bool has_ended = false;
  attempt.get(world.node.key_in(3), [&](const auto&) { has_ended = true; });
  world.node.advance(1_s);
  return has_ended;
}

TEST(Attempt, AReadAfterALockTakesANewTimestamp) {
  EXPECT_TRUE(read_after_reads_and_a_lock_ends());
}

TEST(Attempt, AnUncertainReaderBeginsAgainOnceAfterAChange) {
  AttemptWorld world;
  world.node.reads_are_uncertain = true;
  txn::Attempt unchanged(world.sender, {}), overtaken(world.sender, {});
  world.read_both(unchanged);
  EXPECT_TRUE(world.commits(unchanged));

  world.read_both(overtaken);
  world.node.write_now(world.first, "new", /*ephemeral=*/false);
  EXPECT_FALSE(world.commits(overtaken));
  txn::Attempt again(world.sender, {}, overtaken.age(), overtaken.restart());
  world.read_both(again);
  world.node.write_now(world.first, "newer", /*ephemeral=*/false);
  EXPECT_TRUE(world.commits(again));
}

enum class RivalWrite : uint8_t { kNone, kTimeToLive, kPutAndDelete };

// The attempt has no snapshot. It reads "b/present" and "b/absent", or scans their bucket.
bool commits_after(RivalWrite rival, bool scans, bool writes_its_reads, bool writes_elsewhere) {
  AttemptWorld world;
  const auto extend = [&](uint64_t ttl_ms) {
    world.node.apply({.kind = partition::kind_of(partition::RequestKind::Extend),
                      .operation = TxnNode::next_id(),
                      .key = "b/present",
                      .body = make_body([&](auto& to) { return keys::CreateExtend(to, ttl_ms); })});
  };
  world.node.write_now("b/present", "v", /*ephemeral=*/false);
  extend(100'000);
  txn::Attempt attempt(world.sender, {.one_partition = true});
  const auto succeeds = [](const auto& found) { EXPECT_TRUE(found); };
  for (const char* key : {"b/present", "b/absent"}) {
    scans ? attempt.scan("b", {}, succeeds) : attempt.get(key, succeeds);
    world.node.advance(10_ms);
    if (writes_its_reads) attempt.put(key, "new");
  }
  if (writes_elsewhere)
    for (const std::string& key : {world.first, world.second}) attempt.put(key, "new");
  if (rival == RivalWrite::kTimeToLive) extend(200'000);
  if (rival == RivalWrite::kPutAndDelete)
    for (const CommandKind kind : {CommandKind::kSet, CommandKind::kDelete})
      world.node.apply({.kind = kind, .operation = TxnNode::next_id(), .key = "b/absent"});
  return world.commits(attempt);
}

TEST(Attempt, EveryChangeOfARecordIsAConflict) {
  for (int shape = 0; shape < 8; ++shape) {
    SCOPED_TRACE(shape);
    const bool scans = shape % 2 == 1, writes = shape / 2 % 2 == 1, is_spread = shape >= 4;
    EXPECT_TRUE(commits_after(RivalWrite::kNone, scans, writes, is_spread));
    EXPECT_FALSE(commits_after(RivalWrite::kTimeToLive, scans, writes, is_spread));
    EXPECT_FALSE(commits_after(RivalWrite::kPutAndDelete, /*scans=*/false, writes, is_spread));
  }
}

TEST(Attempt, ABucketMayEndWithItsSlash) {
  AttemptWorld world;
  world.node.write_now("fruit/apple", "red", /*ephemeral=*/false);
  txn::Attempt attempt(world.sender, {});
  size_t found = 0;
  attempt.scan("fruit/", {}, [&](const auto& items) { found = items ? items->size() : 0; });
  world.node.advance(1_s);
  EXPECT_EQ(found, 1u);
}

TEST(Attempt, CertainReadersAndSnapshotsEndWithoutARequest) {
  for (const bool is_snapshot : {false, true}) {
    AttemptWorld world;
    world.node.reads_are_uncertain = is_snapshot;
    txn::Attempt attempt(world.sender, {.isolation = is_snapshot ? txn::Isolation::kSnapshot
                                                                 : txn::Isolation::kSerializable});
    world.read_both(attempt);
    world.node.write_now(world.first, "new", /*ephemeral=*/false);
    world.node.on_read = [](const node::ReadRequest&) { ADD_FAILURE(); };
    EXPECT_TRUE(world.commits(attempt));
  }
}

}  // namespace
}  // namespace kahuna::node_test
