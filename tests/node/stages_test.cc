#include "kahuna/node/replica/state/stages.h"

#include <gtest/gtest.h>

namespace kahuna::node {
namespace {

TEST(Stages, CountEachWriteOnceFromItsArrival) {
  StageTimes all;
  Stages stages;
  stages.proposed(Index(1), Time::from_nanos(130));
  stages.received(Time::from_nanos(100), all);
  stages.proposed(Index(2), Time::from_nanos(200));
  stages.received(Time(), all);
  stages.reached(Stage::kSynced, Index(1), Time::from_nanos(500), all);
  stages.reached(Stage::kSynced, Index(2), Time::from_nanos(900), all);
  EXPECT_EQ(all[static_cast<size_t>(Stage::kProposed)].nanos, 30u);
  EXPECT_EQ(all[static_cast<size_t>(Stage::kSynced)].nanos, 400u + 700u);
}

TEST(Stages, FineRangesAddUpToTheRangesOfMetrics) {
  FineLatencies fine;
  Latencies plain;
  for (const int64_t bound : FineLatencies::kBoundsMicros) {
    for (const int64_t off : {-1, 0, 1}) {
      fine.note(Duration::nanos(bound * 1000 + off));
      plain.note(Duration::nanos(bound * 1000 + off));
    }
  }
  EXPECT_EQ(coarse(fine).counts, plain.counts);
  EXPECT_EQ(coarse(fine).nanos, plain.nanos);
}

}  // namespace
}  // namespace kahuna::node
