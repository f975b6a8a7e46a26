// The parts of an Attempt, each alone.
#include <gtest/gtest.h>

#include "kahuna/partition/format/position.h"
#include "kahuna/txn/attempt_locks.h"
#include "kahuna/txn/attempt_snapshot.h"
#include "schemas/body.h"
#include "schemas/txn_generated.h"

namespace kahuna::txn::parts_test {
namespace {

TEST(AttemptReads, SecondReadWithAnotherVersionIsAConflict) {
  AttemptReads reads;
  const auto add = [&](uint64_t at, uint64_t version) {
    return reads.add({"k", {}}, {Timestamp(at), Timestamp(version)}, false, false);
  };
  EXPECT_TRUE(add(10, 5));
  EXPECT_TRUE(add(20, 5));
  EXPECT_FALSE(add(30, 25));
  EXPECT_EQ(reads.first_read_of("k").at, Timestamp(10));
}

TEST(AttemptReads, WriteDependsOnTheFirstScanAroundItsKey) {
  AttemptReads reads;
  EXPECT_TRUE(reads.add({"a", "m"}, {Timestamp(10)}, false, false));
  reads.seal(Timestamp(20));
  EXPECT_EQ(reads.first_read_of("b").at, Timestamp(10));
  EXPECT_EQ(reads.first_read_of("x").at, Timestamp(20));
}

TEST(AttemptWrites, LastWriteWinsUnlessTheEarlierOneIsKept) {
  AttemptWrites writes;
  writes.add("k", {.value = "first"});
  writes.add("k", {.value = "2"});
  EXPECT_EQ(writes.bytes(), 2U);
  writes.keep();
  writes.add("k", {});
  EXPECT_EQ(writes.bytes(), 3U);
  EXPECT_EQ(writes.kept().find("k")->second.value, "2");
  EXPECT_FALSE(writes.last().at("k").value);
}

TEST(AttemptSnapshot, TimestampFromBeforeALockIsNotUsed) {
  AttemptSnapshot snapshot{Timestamp()};
  AttemptSnapshot::Request request(snapshot);
  int released = 0;
  snapshot.wait([&] { ++released; });
  snapshot.on_lock();
  request.finish(Timestamp(10));
  EXPECT_EQ(released, 1);
  EXPECT_FALSE(snapshot.at());
}

struct Recorder final : RequestSender {
  void ask(Request request, Callback<void(Result<Reply>)> /*done*/) override {
    sent.push_back(std::move(request));
  }
  std::vector<Request> sent;
};

TEST(AttemptClaims, RenewsAndReleasesOnlyTheLocksThatItHolds) {
  Recorder sender;
  const TransactionOptions options;
  AttemptClaims claims(sender, options, {{{partition::position_of("k"), {}}, {}}});
  claims.renew(Timestamp(5), claims.all());
  claims.release(Timestamp(5));
  EXPECT_TRUE(sender.sent.empty());
  claims.on_reply(/*is_granted=*/true);
  claims.renew(Timestamp(5), claims.all());
  claims.release(Timestamp(5));
  claims.release(Timestamp(5));
  ASSERT_EQ(sender.sent.size(), 2U);
  EXPECT_TRUE(Body<Claims>::read_again(sender.sent[0].body)->renews());
  EXPECT_TRUE(Body<Claims>::read_again(sender.sent[1].body)->releases());
}

TEST(ReadOnlyAttempt, RefusesWritesAndLocksWithoutARequest) {
  Recorder sender;
  Attempt attempt(sender, {.read_only = true});
  std::vector<ErrorCode> errors;
  attempt.lock("k", LockMode::kShared, [&](Result<> end) { errors.push_back(end.error().code); });
  attempt.put("k", "v");
  attempt.commit([&](const auto& end) { errors.push_back(end.error().code); });
  EXPECT_EQ(errors, std::vector(2, ErrorCode::kInvalid));
  EXPECT_TRUE(sender.sent.empty());
}

}  // namespace
}  // namespace kahuna::txn::parts_test
