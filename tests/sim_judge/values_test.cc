#include <gtest/gtest.h>

#include "sim/checkers/checker_values.h"
#include "tests/sim_judge/history_builder.h"

namespace kahuna::sim {
namespace {

struct WithoutRevisions : testing::Test, HistoryBuilder {
  WithoutRevisions() { set("k", 1, kNoRevision); }
  // By the rules alone.
  bool is_rejected(std::string_view why) const {
    return check_values(history, 0).text.contains(why);
  }
};

TEST_F(WithoutRevisions, AFailedWriteMustNotBeSeen) {
  failed(begin_set("k", 2));
  read("k", 2);
  EXPECT_TRUE(is_rejected("no write can have left"));
}

TEST_F(WithoutRevisions, AValueDoesNotComeBack) {
  unknown(begin_set("k", 2));
  for (const ValueId value : {1, 2, 1}) read("k", value);
  EXPECT_TRUE(is_rejected("before the other"));
}

TEST_F(WithoutRevisions, AKeyDoesNotVanish) {
  read("k", kNothing);
  EXPECT_TRUE(is_rejected("no delete"));
}

TEST_F(WithoutRevisions, OneOfTwoSwapsLoses) {
  const WriteConditions swap{.compare_value = true, .value = 1};
  for (const OperationNumber each : {begin_set("k", 2, swap), begin_set("k", 3, swap)})
    done(each, kNoRevision);
  EXPECT_TRUE(is_rejected("same value"));
}

TEST_F(WithoutRevisions, AWriteCountsOnce) {
  read("k", 1, 1);
  EXPECT_TRUE(is_rejected("more writes"));
}

TEST_F(WithoutRevisions, TheSearchChecksOtherConditions) {
  done(begin_set("k", 2, {.if_absent = true}), kNoRevision);
  EXPECT_EQ(check_values(history).finding, Finding::kViolation);
}

}  // namespace
}  // namespace kahuna::sim
