// The counters that expose an earlier copy of a data directory.
#include "kahuna/node/cluster/progress.h"

#include <gtest/gtest.h>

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
    directory_.advance(kOwner);
    peer_.merge(BootCounters::decode(directory_.summary().encode()), kPeer);
  }
  // Starts the directory once more.
  bool is_refused(BootCounters& directory, const BootCounters& witness) {
    directory.begin(kOwner, ++boots_);
    return witness.disproves(directory.summary(kOwner).ended(kOwner), kOwner).has_value();
  }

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

}  // namespace
}  // namespace kahuna::node
