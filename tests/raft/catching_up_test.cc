#include <gtest/gtest.h>

#include "tests/raft/solo.h"

namespace kahuna::raft::testing {
namespace {

void beat_for_a_while(Solo& solo) {
  for (int beat = 0; beat < 4; ++beat) {
    solo.receive(solo.message(MessageKind::kHeartbeat, 2, 2));
    solo.drain();
    solo.wait(Options().heartbeat_interval);
  }
}

TEST(RaftCatchingUp, EndsWhenTheLogReachesTheLeadersCommitIndex) {
  Solo solo;
  EXPECT_TRUE(solo->is_behind());
  solo.append(2, 2, Solo::at(1, 1), {Solo::entry(2, 2)}, /*commit=*/3);
  beat_for_a_while(solo);
  EXPECT_TRUE(solo->is_behind());
  solo.append(2, 2, Solo::at(2, 2), {Solo::entry(3, 2)}, /*commit=*/3);
  EXPECT_FALSE(solo->is_behind());
  solo.append(2, 2, Solo::at(9, 2), {}, /*commit=*/9);
  EXPECT_FALSE(solo->is_behind()) << "a later lag does not count";
}

TEST(RaftCatchingUp, LastsWhileTheFollowerAwaitsASnapshot) {
  Solo solo;
  solo.append(2, 2, Solo::at(500, 2), {}, /*commit=*/600);
  beat_for_a_while(solo);
  EXPECT_TRUE(solo->is_behind());
}

TEST(RaftCatchingUp, EndsUnderALeaderThatHasNothingToSend) {
  Solo solo;
  solo.receive(solo.message(MessageKind::kHeartbeat, 2, 2));
  EXPECT_TRUE(solo->is_behind());
  beat_for_a_while(solo);
  EXPECT_FALSE(solo->is_behind());
}

TEST(RaftCatchingUp, AQuorumAwaitsASnapshotOnceTheOtherFollowerIsSilent) {
  Solo solo;
  solo.lead();
  Message reply = solo.message(MessageKind::kHeartbeatReply, 3, solo->term().value());
  reply.needs_snapshot = true;
  solo.receive(reply);
  EXPECT_FALSE(solo->quorum_awaits_snapshot(solo.now()));
  solo.wait(Options().election_timeout_max);
  solo.receive(reply);
  EXPECT_TRUE(solo->quorum_awaits_snapshot(solo.now()));
}

}  // namespace
}  // namespace kahuna::raft::testing
