// The checker of Raft's invariants, shown what no correct replica does. Most of its rules are
// proved by planted bugs (tests/mutants).
#include "kahuna/raft/invariants.h"

#include <gtest/gtest.h>

#include "tests/raft/solo.h"

namespace kahuna::raft::testing {
namespace {

Configuration of(std::vector<size_t> voters) {
  Configuration configuration;
  for (size_t voter : voters) configuration.voters.push_back(Solo::id(voter));
  return configuration;
}

// Goes by `in_force` after it has applied an entry that names `named`.
Replica with_configurations(size_t self, const Configuration& named, Configuration in_force) {
  Recovered recovered = Solo::fresh();
  Entry entry = Solo::entry(2, 1);
  entry.kind = EntryKind::kConfiguration;
  entry.payload = encode(named);
  recovered.entries.push_back(std::move(entry));
  recovered.commit = recovered.applied = Index(2);
  recovered.configuration = std::move(in_force);
  return Replica({}, Solo::kGroup, Solo::id(self), std::move(recovered), RandomStream(1, "test"),
                 Time());
}

Replica founder(size_t self, Configuration in_force) {
  Recovered recovered = Solo::fresh();
  recovered.configuration = std::move(in_force);
  return Replica({}, Solo::kGroup, Solo::id(self), std::move(recovered), RandomStream(1, "test"),
                 Time());
}

void expect_violation(const InvariantChecker::Violation& violation, std::string_view rule) {
  ASSERT_TRUE(violation.has_value());
  EXPECT_TRUE(violation->starts_with(rule)) << *violation;
}

TEST(RaftInvariants, R12TheConfigurationInForceIsTheLastOfTheLog) {
  InvariantChecker checker;
  EXPECT_EQ(checker.observe(with_configurations(1, of({1, 2, 3}), of({1, 2, 3}))), std::nullopt);
  expect_violation(checker.observe(with_configurations(2, of({1, 2, 3}), of({1, 2}))), "R12");
}

TEST(RaftInvariants, R12TheConfigurationInForceIsTheOneCommittedBelowTheLog) {
  InvariantChecker checker;
  EXPECT_EQ(checker.observe(founder(1, of({1, 2, 3}))), std::nullopt);
  EXPECT_EQ(checker.observe(founder(2, of({1, 2, 3}))), std::nullopt);
  expect_violation(checker.observe(founder(3, of({1, 3}))), "R12");
}

TEST(RaftInvariants, R15ATransferCandidateWasChosenByTheLeader) {
  Message transfer;
  transfer.kind = MessageKind::kTimeoutNow;
  transfer.group = Solo::kGroup;
  transfer.from = Solo::id(1);
  transfer.to = Solo::id(2);
  transfer.term = Term(4);
  Message request;
  request.kind = MessageKind::kVote;
  request.group = Solo::kGroup;
  request.from = Solo::id(2);
  request.to = Solo::id(3);
  request.term = Term(5);
  request.transfer = true;
  {
    InvariantChecker checker;
    expect_violation(checker.sent(request), "R15");
  }
  InvariantChecker checker;
  EXPECT_EQ(checker.sent(transfer), std::nullopt);
  EXPECT_EQ(checker.sent(request), std::nullopt);
  request.from = Solo::id(3);  // another, ...
  expect_violation(checker.sent(request), "R15");
  request.from = Solo::id(2);
  request.term = Term(6);  // or again, when nothing came of it
  expect_violation(checker.sent(request), "R15");
  request.transfer = false;
  EXPECT_EQ(checker.sent(request), std::nullopt);
}

}  // namespace
}  // namespace kahuna::raft::testing
