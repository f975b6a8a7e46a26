// The counters that expose an earlier copy of a data directory.
#include "kahuna/node/cluster/progress.h"

#include <gtest/gtest.h>

#include "kahuna/node/cluster/progress_file.h"
#include "sim/world.h"
#include "tests/engine/model_disk.h"
#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

class BootCountersTest : public testing::Test {
 protected:
  static constexpr NodeId kOwner{1}, kPeer{2}, kThird{3};

  BootCountersTest() {
    directory_.begin(kOwner, ++boots_);
    announce();
    snapshot_ = directory_;
    announce();
  }
  void announce() {
    directory_.advance(kOwner, has_numbers_ ? boots_ : 0);
    peer_.merge(BootCounters::decode(directory_.summary().encode()), kPeer);
  }
  // Starts the directory once more.
  bool is_refused(BootCounters& directory, const BootCounters& witness) {
    directory.begin(kOwner, ++boots_);
    return witness.disproves(directory.summary(kOwner).ended(kOwner), kOwner).has_value();
  }
  // Returns the boots of the current directory. Their nonces equal their numbers.
  Boots restart_until_the_peer_forgets() {
    Boots all{{1, 1}};
    while (all.size() <= BootCounters::kEntriesMax) {
      directory_.begin(kOwner, ++boots_);
      all.push_back({boots_, boots_});
      announce();
    }
    return all;
  }

  bool has_numbers_ = true;  // release 0.4.0 has none
  BootCounters directory_, snapshot_, peer_;
  uint64_t boots_ = 0;
};

TEST_F(BootCountersTest, RefusesASnapshotHoweverOftenItStarts) {
  for (size_t start = 0; start < 3 * BootCounters::kOwnBootsMax; ++start)
    EXPECT_TRUE(is_refused(snapshot_, peer_)) << start;
}

TEST_F(BootCountersTest, AcceptsEveryStartOfTheCurrentDirectory) {
  for (size_t start = 0; start < 2 * BootCounters::kEntriesMax; ++start) {
    EXPECT_FALSE(is_refused(directory_, peer_)) << start;
    snapshot_ = directory_;
    announce();
  }
  EXPECT_TRUE(is_refused(snapshot_, peer_));
}

TEST_F(BootCountersTest, ACrashLoopOfTheOriginalKeepsTheProof) {
  for (size_t start = 1; start < BootCounters::kEntriesMax; ++start) {
    EXPECT_FALSE(is_refused(directory_, peer_)) << start;
    announce();
  }
  EXPECT_TRUE(is_refused(snapshot_, peer_));
}

TEST_F(BootCountersTest, ACrashLoopOfAnotherNodeKeepsTheProof) {
  for (size_t start = 0; start < 3 * BootCounters::kEntriesMax; ++start) {
    peer_.observe({kThird, ++boots_, 1}, kPeer);
    peer_.begin(kPeer, ++boots_);
  }
  EXPECT_TRUE(is_refused(snapshot_, BootCounters::decode(peer_.encode())));
}

TEST_F(BootCountersTest, RefusesACopyFromAForgottenBootHoweverOftenItStarts) {
  const Boots current = restart_until_the_peer_forgets();
  peer_.merge(snapshot_, kPeer);  // from a member that was away
  EXPECT_FALSE(is_refused(snapshot_, peer_));
  for (Boots copy{{1, 1}}; copy.size() < kBootsMax;) {
    copy.push_back({copy.size() + 1, 1000 + copy.size()});
    EXPECT_TRUE(peer_.predates(copy, kOwner)) << copy.size();
  }
  EXPECT_FALSE(peer_.predates(current, kOwner));
}

TEST_F(BootCountersTest, APeerThatWasAwayAcceptsLaterBoots) {
  EXPECT_FALSE(peer_.predates({{500, 500}, {501, 501}}, kOwner));
}

TEST_F(BootCountersTest, TheBootsOfACloneDoNotShutOutItsOriginal) {
  for (uint64_t number = 2; number < 20; ++number) {
    snapshot_.begin(kOwner, 1000 + number);
    snapshot_.advance(kOwner, number);
    peer_.merge(snapshot_, kPeer);
  }
  EXPECT_FALSE(peer_.predates({{1, 1}}, kOwner));
}

TEST_F(BootCountersTest, CountersWithoutNumbersStillProveAndRefuseNothingElse) {
  has_numbers_ = false;
  restart_until_the_peer_forgets();
  EXPECT_FALSE(peer_.predates({{500, 500}}, kOwner));
  snapshot_ = directory_;
  announce();
  EXPECT_TRUE(is_refused(snapshot_, peer_));
}

TEST_F(BootCountersTest, PassesTheProofOnAndNeverLowersIt) {
  BootCounters third;
  third.merge(peer_, kThird);
  third.merge(snapshot_, kThird);
  EXPECT_TRUE(is_refused(snapshot_, third));
}

TEST_F(BootCountersTest, ACopyDoesNotAdoptTheCounterOfItsOriginal) {
  snapshot_.merge(peer_, kOwner);
  EXPECT_TRUE(is_refused(snapshot_, peer_));
}

TEST_F(BootCountersTest, ADelayedHandshakeOfTheRunningBootProvesNothing) {
  EXPECT_FALSE(peer_.disproves(snapshot_.ended(kOwner), kOwner));
}

TEST_F(BootCountersTest, MalformedBytesProveNothing) {
  EXPECT_FALSE(is_refused(snapshot_, BootCounters::decode(peer_.encode() + "x")));
}

TEST_F(BootCountersTest, TheRecordOfAFailedAttemptNeverHidesItsRetry) {
  constexpr size_t kSlotBytes = 4096;
  node_test::ManualHost loop;
  engine::ModelDisk disk(loop);
  ProgressFile file(disk);
  std::string bytes;
  Fibers fibers(loop, loop);
  fibers.spawn("test", [&](Suspend s) {
    EXPECT_TRUE(file.store(s, snapshot_, false).value_or(false));
    EXPECT_TRUE(file.store(s, snapshot_, false).value_or(false));
    disk.pass_appends = disk.fail_appends = 1;
    EXPECT_FALSE(file.store(s, snapshot_, false).value_or(true));
    bytes = disk.contents().at(ProgressFile::kName).substr(0, kSlotBytes);
    EXPECT_TRUE(file.store(s, directory_, false).value_or(false));
  });
  loop.settle();
  // The disk has lost the retry's write of the first slot.
  bytes += disk.contents().at(ProgressFile::kName).substr(kSlotBytes);
  EXPECT_EQ(ProgressFile::parse(bytes).counters.encode(), directory_.encode());
}

TEST_F(BootCountersTest, AFailedSyncLosesNoRecordOfTheNextBoot) {
  sim::World world(1, {.disk = {.crash_loses_all = 1'000'000}});
  const sim::NodeHandle machine = world.add_node("n1");
  const auto boot = [&](sim::CrashKind end, const auto& work) {
    Host& host = world.start(machine);
    ProgressFile file(*host.disk);
    auto fibers = std::make_unique<Fibers>(*host.clock, *host.scheduler);
    world.in_turn(machine,
                  [&] { fibers->spawn("boot", [&](Suspend s) { work(s, file, file.load(s)); }); });
    world.run_until(world.now() + Duration::seconds(5));
    EXPECT_EQ(fibers->live(), 0);
    world.crash(machine, end, [&] { fibers.reset(); });
  };
  boot(sim::CrashKind::kProcess, [&](Suspend s, ProgressFile& file, const ProgressRecord&) {
    EXPECT_TRUE(file.store(s, snapshot_, false).value_or(false));
    world.disk(machine).fail_next_sync();
    EXPECT_FALSE(file.store(s, snapshot_, false).has_value());
  });
  boot(sim::CrashKind::kPower, [&](Suspend s, ProgressFile& file, const ProgressRecord&) {
    EXPECT_TRUE(file.store(s, directory_, false).value_or(false));
  });
  boot(sim::CrashKind::kProcess, [&](Suspend, ProgressFile&, const ProgressRecord& found) {
    EXPECT_EQ(found.counters.encode(), directory_.encode());
  });
}

}  // namespace
}  // namespace kahuna::node
