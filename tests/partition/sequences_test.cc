// Sequences, evaluated at apply (kahuna/partition/format/sequence.h).
#include <gtest/gtest.h>

#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/sequence.h"
#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/sequences_generated.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

std::vector<int64_t> firsts(SequenceState state, uint64_t count, int times) {
  std::vector<int64_t> all;
  for (int i = 0; i < times; ++i) {
    const auto values = take(state, count, false);
    all.push_back(values ? values->first : INT64_MIN);
  }
  return all;
}

TEST(Sequence, EndsAtItsBound) {
  EXPECT_EQ(firsts({.max = 3}, 1, 4), (std::vector<int64_t>{1, 2, 3, INT64_MIN}));
  EXPECT_EQ(firsts({.max = 5}, 2, 3), (std::vector<int64_t>{1, 3, INT64_MIN}));
  EXPECT_EQ(firsts({.increment = -2, .min = 0, .max = 5, .next = 5}, 1, 4),
            (std::vector<int64_t>{5, 3, 1, INT64_MIN}));
  EXPECT_EQ(firsts({.next = INT64_MAX - 1}, 1, 3),
            (std::vector<int64_t>{INT64_MAX - 1, INT64_MAX, INT64_MIN}));
}

TEST(Sequence, RestartsWhenItCycles) {
  EXPECT_EQ(firsts({.max = 3, .cycle = true, .next = 2}, 1, 4), (std::vector<int64_t>{2, 3, 1, 2}));
  EXPECT_EQ(firsts({.max = 3, .cycle = true}, 2, 3), (std::vector<int64_t>{1, 1, 1}));
  EXPECT_EQ(firsts({.max = 3, .cycle = true}, 4, 1), (std::vector<int64_t>{INT64_MIN}));
}

TEST(Sequence, GivesTheRemainingValuesToALeader) {
  SequenceState state{.max = 3};
  const auto values = take(state, 1000, true);
  ASSERT_TRUE(values.has_value());
  EXPECT_EQ(values->last, 3);
  EXPECT_EQ(values->count, 3u);
  EXPECT_FALSE(take(state, 1000, true).has_value());
}

TEST(Sequence, ACommitTakesItsNumbersLikeSingleRequests) {
  for (const bool cycles : {false, true})
    for (const int64_t increment : {1, -2}) {
      const SequenceState start{.increment = increment, .max = 7, .cycle = cycles, .next = 4};
      SequenceState stepped = start;
      for (uint64_t count = 0; count < 30; ++count, take(stepped, 1, false))
        EXPECT_EQ(after_taking(write_sequence(start), count), write_sequence(stepped)) << count;
    }
}

TEST(Sequence, ACommitTakesNoNumberOfARestoredSequence) {
  const std::string record = write_sequence({.is_unconfirmed = true});
  EXPECT_EQ(after_taking(record, 3), record);
  EXPECT_FALSE(next_number(std::string(kSequencePrefix) + "ids", record));
}

class SequenceTest : public testing::Test {
 protected:
  Reply ask(uint8_t kind, std::string body, uint64_t now = 0) {
    return replica_->stage({.kind = CommandKind(kind),
                            .operation = {.client = 7, .sequence = ++sequence_},
                            .heard = observed_,
                            .key = std::string(kSequencePrefix) + "s",
                            .body = std::move(body)},
                           LogTime(now), kBodiesLevel);
  }
  int64_t next(std::string_view word = {}, uint64_t now = 0) {
    const auto values =
        read_values(ask(37, write_next({.count = 1, .idempotency = word}), now).body);
    return values ? values->first : INT64_MIN;
  }
  std::optional<TestReplica> replica_{std::in_place};
  Timestamp observed_;
  uint64_t sequence_ = 0;
};

TEST_F(SequenceTest, RepeatsTheNumbersOfAnIdempotencyKey) {
  EXPECT_EQ(ask(37, write_next({.count = 1})).outcome, Outcome::kNotFound);
  ask(35, write_sequence({}));
  EXPECT_EQ(next("a"), 1);
  EXPECT_EQ(next("b"), 2);
  replica_->write();
  replica_->reopen();
  EXPECT_EQ(next("a"), 1);
  EXPECT_EQ(next(), 3);
  EXPECT_EQ(ask(37, write_next({.count = 2, .idempotency = "a"})).outcome, Outcome::kUnfit);
  // Of a sequence that was recreated they are new.
  ask(38, {});
  ask(35, write_sequence({}));
  EXPECT_EQ(next("a"), 1);
  EXPECT_EQ(next("b"), 2);
}

TEST_F(SequenceTest, IgnoresTheIdempotencyKeysOfAForgottenSequence) {
  replica_.emplace(whole_space(), Limits{.forget_after_ms = 10});
  ask(35, write_sequence({}));
  EXPECT_EQ(next("a"), 1);
  ask(38, {});
  observed_ = Timestamp(uint64_t{1} << 30);
  replica_->write();
  const std::string position = position_of(std::string(kSequencePrefix) + "s");
  replica_->stage({.kind = kExpire, .body = expiry_of({position}, observed_)}, LogTime(100),
                  kBodiesLevel);
  ASSERT_EQ(ask(35, write_sequence({.next = 5}), 100).revision, Revision(0));
  EXPECT_EQ(next("a", 100), 5);
}

TEST_F(SequenceTest, IsChangedOnlyIfNoValuesWereTakenMeanwhile) {
  const auto alter = [](int64_t next, bool exhausted, Revision seen) {
    return make_body([=](auto& builder) {
      return sequences::CreateAlter(builder, {}, {}, {}, {}, {}, next, exhausted, seen.value());
    });
  };
  const Revision created = ask(35, write_sequence({})).revision;
  EXPECT_EQ(next(), 1);
  EXPECT_EQ(ask(36, alter(7, false, created)).outcome, Outcome::kNotSet);
  EXPECT_EQ(next(), 2);
  const Reply changed = ask(36, alter(7, false, Revision(created.value() + 2)));
  EXPECT_EQ(changed.outcome, Outcome::kDone);
  EXPECT_EQ(next(), 7);
  EXPECT_EQ(ask(36, alter(9, true, Revision(changed.revision.value() + 1))).outcome,
            Outcome::kDone);
  EXPECT_EQ(next(), INT64_MIN);
}

}  // namespace
}  // namespace kahuna::partition
