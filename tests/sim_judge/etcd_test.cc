// The checker of the workload `etcd`. Each test builds a transcript that passes, and then spoils it.
#include <gtest/gtest.h>

#include "sim/etcd/checker.h"

namespace kahuna::sim::etcd {
namespace {

class EtcdChecker : public testing::Test {
 protected:
  static constexpr int64_t kLease = 7;

  // The key "a" is created at revision 2, and a watch of all keys shows it.
  EtcdChecker() { create("a", 2); }

  Moment now() { return {++transcript.moments, clock}; }
  Call& call(Request request, Answer answer) {
    transcript.calls.push_back({0, std::move(request), std::move(answer), now(), now()});
    return transcript.calls.back();
  }
  static Answer ok(int64_t revision, std::vector<Pair> pairs = {}) {
    return {.outcome = Outcome::kOk,
            .revision = revision,
            .step = {revision, pairs, std::ssize(pairs)}};
  }
  static Step put(const std::string& key, int64_t lease = 0) {
    return {Step::What::kPut, {key}, "v", lease};
  }
  static Pair new_pair(const std::string& key, int64_t revision, int64_t lease = 0) {
    return {key, "v", revision, revision, 1, lease};
  }
  static Pair deleted(const std::string& key, int64_t revision) {
    return {.key = key, .modified = revision};
  }
  static Request get(const std::string& key, int64_t revision = 0) {
    return {.step = {.keys = {key}, .selection = {revision}}};
  }
  Watch& watch(Keys keys, int64_t start) {
    return transcript.watches.emplace_back(
        Watch{.keys = std::move(keys),
              .start = start,
              .notices = {{Notice::What::kCreated, 1, {}, now()}}});
  }
  Notice& show(Watch& watch, const std::vector<Pair>& pairs) {
    Notice& notice = watch.notices.emplace_back(Notice{.at = now()});
    for (const Pair& pair : pairs) notice.events.push_back({pair});
    return notice;
  }
  void create(const std::string& key, int64_t revision, int64_t lease = 0) {
    call({.step = put(key, lease)}, ok(revision));
    show(all, {new_pair(key, revision, lease)});
  }
  Call& lease(Rpc rpc, int64_t seconds) {
    return call({.rpc = rpc, .lease = kLease},
                {.outcome = Outcome::kOk, .lease = kLease, .seconds = seconds});
  }

  void passes() const {
    const Judgement result = check_transcript(transcript);
    EXPECT_EQ(result.finding, Finding::kOk) << result.text;
  }
  void fails(std::string_view reason) const {
    const Judgement result = check_transcript(transcript);
    EXPECT_EQ(result.finding, Finding::kViolation) << reason;
    EXPECT_TRUE(result.text.contains(reason)) << result.text;
  }

  Transcript transcript;
  Duration clock;
  Watch& all = watch(all_keys(), 1);
};

TEST_F(EtcdChecker, RejectsAnObserverThatSkipsALeader) {
  create("vote/1", 3);
  std::vector<Notice>& notices = transcript.observations.emplace_back("vote").notices;
  notices.push_back({.revision = 3, .events = {{new_pair("vote/1", 3)}}, .at = now()});
  for (const int64_t revision : {4, 5}) {
    const Pair leader{"vote/1", "v", 3, revision, revision - 2};
    call({.step = put("vote/1")}, ok(revision));
    show(all, {leader});
    notices.push_back({.revision = revision, .events = {{leader}}, .at = now()});
  }
  passes();
  notices.erase(notices.begin() + 1);
  fails("an observer has");
}

TEST_F(EtcdChecker, RejectsTwoHashesOfOneRevision) {
  call({.rpc = Rpc::kHash, .revision = 2}, ok(2));
  Call& second = call({.rpc = Rpc::kHash, .revision = 2}, ok(2));
  passes();
  second.answer.hash = 1;
  fails("two hashes disagree");
}

TEST_F(EtcdChecker, CallsARunWithoutEventsOrWritesVacuous) {
  passes();
  Transcript unwatched = transcript;
  unwatched.watches.clear();
  EXPECT_EQ(check_transcript(unwatched).finding, Finding::kUndecided);
  transcript.calls[0].answer = {};
  EXPECT_EQ(check_transcript(transcript).finding, Finding::kUndecided);
}

TEST_F(EtcdChecker, RejectsARevisionThatIsSharedOrLeftOut) {
  Call& second = call({.step = put("b")}, ok(3));
  passes();
  second.answer = ok(2);
  fails("share a revision");
  second.answer = ok(4);
  show(all, {new_pair("b", 4)});
  fails("leaves out revision 3");
}

TEST_F(EtcdChecker, RejectsAStaleReadUnlessItIsConcurrent) {
  Call& write = call({.step = put("b")}, ok(3));
  call(get("b"), ok(2));
  fails("misses revision 3");
  write.ended = now();
  passes();
}

TEST_F(EtcdChecker, RejectsAReplyOfAnotherRevision) {
  create("b", 3);
  Call& read = call(get("b", 2), ok(3));
  passes();
  read.answer = ok(3, {new_pair("b", 3)});
  fails("differs from the state");
}

TEST_F(EtcdChecker, RejectsANestedCompareThatSeesAnEarlierStep) {
  const Step if_absent{.what = Step::What::kTxn, .compares = {{{"b"}}}};
  Call& txn = call({.step = {.what = Step::What::kTxn, .then = {put("b"), if_absent}}}, ok(3));
  txn.answer.step = {.succeeded = true, .replies = {{3}, {.succeeded = true}}};
  passes();
  txn.answer.step.replies[1].succeeded = false;
  fails("differs from the state");
}

TEST_F(EtcdChecker, LetsAnUnknownWriteAppearOnceAndAFailedOneNever) {
  Call& write = call({.step = put("b")}, {});
  show(all, {new_pair("b", 3)});
  passes();
  show(all, {{"b", "v", 3, 4, 2}});
  fails("explains revision 4");
  write.answer.outcome = Outcome::kFailed;
  fails("explains revision 3");
}

TEST_F(EtcdChecker, FindsTheOnlyOrderOfUnknownWritesThatFits) {
  call({.step = {Step::What::kDelete, {"a", "c"}}}, {});
  call({.step = {Step::What::kDelete, {"a"}}}, {});
  show(all, {deleted("a", 3)});
  create("b", 4);
  show(all, {deleted("b", 5)});
  passes();
  transcript.calls[2].answer.outcome = Outcome::kFailed;
  fails("explains revision 5");
}

TEST_F(EtcdChecker, RejectsEventsThatComeTwiceOrOutOfOrder) {
  create("b", 3);
  Watch& some = watch({"a", "c"}, 2);
  show(some, {new_pair("a", 2), new_pair("b", 3)});
  passes();
  show(some, {new_pair("b", 3)});
  fails("again or out of order");
  some.notices.resize(1);
  show(some, {new_pair("b", 3), new_pair("a", 2)});
  fails("leaves out revision 2");
}

TEST_F(EtcdChecker, RejectsAPartOfARevision) {
  create("b", 3);
  call({.step = {Step::What::kDelete, {"a", "c"}}}, ok(4)).answer.step.count = 2;
  Notice& first = show(all, {deleted("a", 4), deleted("b", 4)});
  Notice& second = show(watch({"a", "c"}, 4), {deleted("a", 4), deleted("b", 4)});
  passes();
  second.events.pop_back();
  fails("a watch shows");
  first.events.pop_back();
  fails("differ from its write");
}

TEST_F(EtcdChecker, RejectsAWrongPreviousPair) {
  all.wants_previous = true;
  call({.step = put("a")}, ok(3));
  Event& event = show(all, {{"a", "v", 2, 3, 2}}).events[0];
  fails("prev_kv");
  event.previous = new_pair("a", 2);
  passes();
  event.previous->value = "w";
  fails("prev_kv");
}

TEST_F(EtcdChecker, ExcusesAMissingPreviousPairOnlyAtTheCompactRevision) {
  call({.step = put("a")}, ok(3));
  Call& compaction = call({.rpc = Rpc::kCompact, .revision = 3}, ok(3));
  Watch& late = watch({"a"}, 3);
  late.wants_previous = true;
  show(late, {{"a", "v", 2, 3, 2}});
  passes();
  compaction.request.revision = 2;
  fails("prev_kv");
}

TEST_F(EtcdChecker, RejectsProgressBeyondAPendingEvent) {
  watch({"b"}, 1).notices.push_back({Notice::What::kProgress, 2, {}, now()});
  passes();
  watch({"a"}, 1).notices.push_back({Notice::What::kProgress, 2, {}, now()});
  fails("leaves out revision 2");
}

TEST_F(EtcdChecker, RejectsACompactionThatIsEarlyOrIgnored) {
  transcript.history_seconds = 4;
  clock = Duration::seconds(5);
  Call& read = call(get("a", 1), {Outcome::kRefused, Refusal::kCompacted});
  call(get("b"), ok(2));  // bounds the revision of the refusal
  watch({"a"}, 1).notices.push_back({Notice::What::kCompacted, 2, {}, now()});
  passes();
  transcript.history_seconds = 6;
  fails("ends for a compaction");
  transcript.watches.pop_back();
  fails("a refusal has no reason");
  read.answer = ok(2);
  call({.rpc = Rpc::kCompact, .revision = 2}, ok(2));
  passes();
  call(get("a", 1), ok(2));
  fails("should have been refused");
}

TEST_F(EtcdChecker, GoesOnFromAListBehindAGap) {
  call({.step = {.keys = all_keys()}}, ok(9, {new_pair("b", 8)}));
  passes();
  call(get("b"), ok(9));
  fails("differs from the state");
}

TEST_F(EtcdChecker, RejectsALeaseThatEndsEarlyOrLivesAgain) {
  lease(Rpc::kGrant, 2);
  clock = Duration::seconds(1);
  lease(Rpc::kKeepAlive, 2);
  clock = Duration::millis(2990);
  Call& last = lease(Rpc::kKeepAlive, 0);
  fails("ms early");
  last.ended.clock = clock = Duration::seconds(3);
  passes();
  lease(Rpc::kTimeToLive, 2).answer.revision = 2;
  fails("lives again");
}

TEST_F(EtcdChecker, LetsTheKeysOfALeaseGoOnlyTogetherAndInTime) {
  lease(Rpc::kGrant, 2);
  create("b", 3, kLease);
  create("c", 4, kLease);
  Notice& expiry = show(all, {deleted("b", 5), deleted("c", 5)});
  fails("explains revision 5");
  expiry.at.clock = Duration::seconds(2);
  passes();
  expiry.events.pop_back();
  fails("explains revision 5");
}

TEST_F(EtcdChecker, RejectsAKeyThatOutlivesItsLease) {
  lease(Rpc::kGrant, 2);
  lease(Rpc::kRevoke, 0);
  passes();
  create("b", 3, kLease);
  fails("outlives its lease");
}

TEST_F(EtcdChecker, RejectsASnapshotThatIsStaleOrLacksAKey) {
  const auto file_of = [](char revision, const std::string& pairs) {
    return "finishedCompactRev" + std::string(7, '\0') + revision + pairs;
  };
  const std::string a = "\n\1a\20\2\30\2 \1*\1v";  // in protobuf
  std::string& file = transcript.snapshots.emplace_back(file_of(2, a), now()).file;
  passes();
  file = file_of(2, "");
  fails("a snapshot of revision 2 lacks");
  file = file_of(1, "");
  fails("2 was known before it");
}

TEST_F(EtcdChecker, RejectsARepeatedLockThatLosesItsPlace) {
  const Request lock{Rpc::kLock, {}, "lock", kLease};
  call(lock, {});
  call(lock, {});
  show(all, {{"lock/7", "", 3, 3, 1, kLease}});
  Pair& again = show(all, {{"lock/7", "", 3, 4, 2, kLease}}).events[0].pair;
  passes();
  again.created = 4;
  fails("explains revision 4");
}

TEST_F(EtcdChecker, RejectsASecondHolderOfALock) {
  create("lock/2", 3);
  create("lock/1", 4);
  transcript.claims.push_back({"lock", 2, now(), now()});
  const Claim second{"lock", 1, now(), now()};
  call(get("b"), ok(4));
  passes();
  transcript.claims.push_back(second);
  fails("lock/1 is granted");
}

}  // namespace
}  // namespace kahuna::sim::etcd
