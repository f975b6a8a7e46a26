#include "kahuna/node/ordering/certain_versions.h"

#include <gtest/gtest.h>

namespace kahuna::node {
namespace {

void mark(CertainVersions& versions, uint64_t last, uint64_t issued) {
  versions.requested(Timestamp(last));
  versions.issued(Timestamp(issued));
}
bool is_certain(const CertainVersions& versions, uint64_t version, uint64_t snapshot) {
  return versions.is_certain(Timestamp(version), Timestamp(snapshot));
}

TEST(CertainVersions, ANewLeaderKnowsOnlyCommitTimestampsAndUnwrittenKeys) {
  const CertainVersions versions;
  EXPECT_TRUE(is_certain(versions, 0, 100));
  EXPECT_TRUE(is_certain(versions, 10, 100));
  EXPECT_FALSE(is_certain(versions, 11, 100));
}

TEST(CertainVersions, AMarkServesSnapshotsFromItsTimestampOn) {
  CertainVersions versions;
  mark(versions, 11, 20);
  mark(versions, 21, 30);
  EXPECT_FALSE(is_certain(versions, 11, 18));
  EXPECT_TRUE(is_certain(versions, 11, 20));
  EXPECT_FALSE(is_certain(versions, 21, 28));
  EXPECT_TRUE(is_certain(versions, 21, 30));
  EXPECT_FALSE(is_certain(versions, 23, 40));
}

TEST(CertainVersions, ALaterWriteWithTheSameVersionTakesTheMarkBack) {
  CertainVersions before_the_answer, after_it;
  before_the_answer.requested(Timestamp(11));
  before_the_answer.applied(Timestamp(11));
  before_the_answer.issued(Timestamp(20));
  mark(after_it, 11, 20);
  after_it.applied(Timestamp(11));
  for (const CertainVersions& versions : {before_the_answer, after_it}) {
    EXPECT_FALSE(is_certain(versions, 11, 20));
    EXPECT_TRUE(is_certain(versions, 9, 20));
  }
}

TEST(CertainVersions, KeepsFewMarksAndStillServesOldSnapshots) {
  constexpr uint64_t kLast = 10'000'000;
  CertainVersions versions;
  for (uint64_t issued = 100; issued <= kLast; issued += 100) mark(versions, issued - 1, issued);
  EXPECT_LT(versions.size(), 80u);
  for (uint64_t age = 1000; age < kLast / 2; age *= 2)
    EXPECT_TRUE(is_certain(versions, kLast - age - age / 2 - 101, kLast - age)) << age;
}

}  // namespace
}  // namespace kahuna::node
