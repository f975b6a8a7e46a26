// Elections whose writes and messages take longer than the election timeout.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <vector>

#include "tests/raft/cluster.h"
#include "tests/raft/solo.h"

namespace kahuna::raft::testing {
namespace {

struct Delays {
  std::vector<int64_t> write_ms;  // of each voter; a write takes up to half as long again
  int64_t one_way_ms = 0;
};

// Drives a group in virtual time. Node 1 leads at first.
class TimedGroup {
 public:
  TimedGroup(const Delays& delays, uint64_t seed)
      : delays_(delays),
        cluster_(delays.write_ms.size(), {}, seed),
        random_(seed, "delays"),
        writes_(delays.write_ms.size() + 1) {
    cluster_.settle();
    cluster_.timer(1);
    cluster_.settle();
  }

  Cluster& cluster() { return cluster_; }
  bool serves() { return cluster_.leader() && cluster_.replica(*cluster_.leader()).can_serve(); }

  void crash_leader() {
    cluster_.crash(1);
    for (size_t n = 2; n <= cluster_.size(); ++n) cluster_.disconnect(n, 1);
  }

  // Runs the next events, and moves the clock to `end` at most.
  void step(Time end) {
    while (arrivals_.size() < cluster_.network.size())
      enqueue(arrivals_, delays_.one_way_ms * 1000 + 100);
    Time next = arrivals_.empty() ? end : std::min(end, arrivals_.front());
    for (size_t n = 1; n <= cluster_.size(); ++n) {
      if (!cluster_.alive(n)) continue;
      while (writes_[n].size() < cluster_.node(n).writes.size())
        enqueue(writes_[n], delays_.write_ms[n - 1] * int64_t(random_.between(1000, 1500)));
      next = std::min({next, cluster_.due(n), writes_[n].empty() ? end : writes_[n].front()});
    }
    cluster_.advance_to(next);
    if (take_due(arrivals_)) cluster_.deliver(0);
    for (size_t n = 1; n <= cluster_.size(); ++n) {
      if (!cluster_.alive(n)) continue;
      if (take_due(writes_[n])) cluster_.sync(n, 1);
      if (cluster_.due(n) <= cluster_.now()) cluster_.timer(n);
    }
  }

 private:
  void enqueue(std::deque<Time>& queue, int64_t micros) {
    queue.push_back(cluster_.now() + Duration::micros(micros));
  }
  bool take_due(std::deque<Time>& queue) {
    if (queue.empty() || queue.front() > cluster_.now()) return false;
    queue.pop_front();
    return true;
  }

  const Delays delays_;
  Cluster cluster_;
  RandomStream random_;
  std::deque<Time> arrivals_;
  std::vector<std::deque<Time>> writes_;  // by node
};

// The longest time without a serving leader, of many runs. A run gives up after 10 minutes.
int64_t longest_failover_ms(const Delays& delays, bool crashes = true) {
  int64_t longest = 0;
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    TimedGroup group(delays, seed);
    Cluster& cluster = group.cluster();
    const Time start = cluster.now(), end = start + Duration::seconds(600);
    crashes ? group.crash_leader() : cluster.replica(1).resign(start);
    while (!group.serves() && cluster.now() < end) group.step(end);
    EXPECT_EQ(cluster.violation(), "");
    longest = std::max(longest, (cluster.now() - start).millis());
  }
  return longest;
}

TEST(RaftSlowElection, FastDisksNeedNoTimeout) {
  EXPECT_LT(longest_failover_ms({{2, 2, 2}, 1}), 120);
  EXPECT_LT(longest_failover_ms({{2, 2, 2, 2, 2}, 1}), 400);
}

// The candidate's vote, the voter's, and the first entry are three writes.
TEST(RaftSlowElection, TwoSurvivorsNeedOneTerm) {
  for (const int64_t ms : {300, 1000, 3000, 20'000}) {
    EXPECT_LT(longest_failover_ms({{ms, ms, ms}}), 5 * ms) << ms;
    EXPECT_LT(longest_failover_ms({{1, 1, ms}}), 5 * ms) << ms;
  }
}

TEST(RaftSlowElection, EndsAmongManyRivals) {
  for (const size_t voters : {3, 5, 7})
    for (const int64_t ms : {300, 1000, 10'000})
      for (const bool crashes : {false, true})
        EXPECT_LT(longest_failover_ms({std::vector(voters, ms)}, crashes), 25 * ms)
            << voters << " voters, " << ms << " ms";
}

TEST(RaftSlowElection, EndsOverSlowLinks) {
  for (const size_t voters : {3, 5})
    for (const int64_t one_way_ms : {150, 400, 1200})
      for (const int64_t write_ms : {1, 1000})
        EXPECT_LT(longest_failover_ms({std::vector(voters, write_ms), one_way_ms}),
                  40 * one_way_ms + 25 * write_ms)
            << voters << " voters, " << one_way_ms << " ms one way, writes of " << write_ms;
}

TEST(RaftSlowElection, AHungCandidateDelaysTheOthersByFewTimeouts) {
  EXPECT_LT(longest_failover_ms({{1, 1, 1'000'000}}, /*crashes=*/false), 2500);
}

TEST(RaftSlowElection, ALeaderStaysAmongEquallySlowDisks) {
  TimedGroup group({{5000, 5000, 5000}}, 1);
  Cluster& cluster = group.cluster();
  for (int i = 0; i < 50; ++i) {
    ASSERT_TRUE(cluster.propose(1, "x")) << i;
    for (const Time end = cluster.now() + Duration::seconds(8); cluster.now() < end;)
      group.step(end);
  }
  EXPECT_EQ(cluster.replica(1).term(), Term(2));
}

TEST(RaftSlowElection, ALateVoteCountsUnlessTheCandidateHasResigned) {
  for (const bool resigns : {false, true}) {
    Solo solo;
    solo.fire();
    solo.receive(solo.message(MessageKind::kPreVoteReply, 2, 2));
    solo.drain();
    solo.fire();
    ASSERT_EQ(solo->role(), Role::kPreCandidate);
    if (resigns) solo->resign(solo.now());
    solo.fire();
    solo.receive(solo.message(MessageKind::kVoteReply, 2, 2));
    EXPECT_EQ(solo->role(), resigns ? Role::kPreCandidate : Role::kLeader);
  }
}

TEST(RaftSlowElection, OneOfTwoRivalsGoesOnWhenTheirRequestsCross) {
  Solo solo;
  solo.fire();
  solo.wait(Duration::millis(300));
  solo.ask_for_pre_vote(2, 2, Solo::at(1, 1));
  solo.receive(solo.message(MessageKind::kPreVoteReply, 2, 2));
  EXPECT_EQ(solo->role(), Role::kCandidate);
}

TEST(RaftSlowElection, APreVoteAndALateVoteDoNotAddUp) {
  Solo solo(Solo::fresh(), {}, 5);
  solo.fire();
  for (const size_t n : {2, 3}) solo.receive(solo.message(MessageKind::kPreVoteReply, n, 2));
  solo.drain();
  solo.fire();
  solo.receive(solo.message(MessageKind::kPreVoteReply, 2, 3));
  solo.receive(solo.message(MessageKind::kVoteReply, 3, 2));
  EXPECT_EQ(solo->role(), Role::kCandidate);
  solo.fire();
  solo.receive(solo.message(MessageKind::kVoteReply, 4, 2));
  EXPECT_EQ(solo->role(), Role::kLeader);
}

}  // namespace
}  // namespace kahuna::raft::testing
