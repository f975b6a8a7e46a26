// Addition, evaluated at apply (kahuna/partition/commands/counters.cc).
#include <gtest/gtest.h>

#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/counters_generated.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

Command add_command(std::string key, int64_t amount, uint64_t sequence) {
  return {
      .kind = CommandKind(16),
      .operation = {.client = 7, .sequence = sequence},
      .key = std::move(key),
      .body = make_body([amount](auto& builder) { return counters::CreateAdd(builder, amount); })};
}

class AddTest : public testing::Test {
 protected:
  Reply add(const std::string& key, int64_t amount, uint64_t sequence) {
    return replica_.stage(add_command(key, amount, sequence), LogTime(), SemanticLevel(3));
  }
  static int64_t value_in(const Reply& reply) {
    auto added = Body<counters::Added>::read(reply.body);
    return added ? (*added)->value() : INT64_MIN;
  }

  TestReplica replica_;
};

TEST_F(AddTest, CountsAnAbsentKeyAsZero) {
  const Reply first = add("hits", 5, 1);
  EXPECT_EQ(first.outcome, Outcome::kDone);
  EXPECT_EQ(first.revision, Revision(0));
  EXPECT_EQ(value_in(first), 5);
  EXPECT_EQ(value_in(add("hits", -7, 2)), -2);
  EXPECT_EQ(replica_.get("hits")->value, "-2");
  replica_.apply(delete_command("hits", 3));
  EXPECT_EQ(value_in(add("hits", 1, 4)), 1);
}

TEST_F(AddTest, RefusesTextThatIsNoIntegerAndLeavesIt) {
  uint64_t sequence = 0;
  for (const char* text : {"", "+1", "01", "-0", " 1", "1 ", "1.0", "0x1", "9223372036854775808"}) {
    SCOPED_TRACE(text);
    replica_.apply(set_command("k", text, ++sequence));
    const Reply reply = add("k", 1, ++sequence);
    EXPECT_EQ(reply.outcome, Outcome::kUnfit);
    EXPECT_NE(reply.body.find("not an integer"), std::string::npos);
    EXPECT_EQ(replica_.get("k")->value, text);
  }
}

TEST_F(AddTest, RefusesASumThatDoesNotFit) {
  replica_.apply(set_command("k", "9223372036854775806", 1));
  EXPECT_EQ(value_in(add("k", 1, 2)), INT64_MAX);
  EXPECT_EQ(add("k", 1, 3).outcome, Outcome::kUnfit);
  replica_.apply(set_command("k", "-9223372036854775808", 4));
  EXPECT_EQ(add("k", -1, 5).outcome, Outcome::kUnfit);
  EXPECT_EQ(replica_.get("k")->value, "-9223372036854775808");
}

TEST_F(AddTest, AnswersARetryWithTheFirstSumAlsoAfterARestart) {
  add("k", 1, 1);
  const Reply second = add("k", 1, 2);
  add("k", 1, 3);
  replica_.write();
  replica_.reopen();
  const Reply again = add("k", 1, 2);
  EXPECT_TRUE(again.replayed);
  EXPECT_EQ(again.revision, second.revision);
  EXPECT_EQ(value_in(again), 2);
  EXPECT_EQ(replica_.get("k")->value, "3");
}

TEST_F(AddTest, IsNoCommandInAnEntryOfAnEarlierLevel) {
  EXPECT_EQ(replica_.stage(add_command("k", 1, 1)).outcome, Outcome::kRefused);
  EXPECT_FALSE(replica_.get("k").has_value());
}

TEST_F(AddTest, NeedsItsBody) {
  Command command = add_command("k", 1, 1);
  EXPECT_TRUE(validate(command).has_value());
  for (const char* body : {"", "garbage"}) {
    command.body = body;
    EXPECT_EQ(validate(command).error().code, ErrorCode::kInvalid);
  }
}

// What a partition writes before the level rises is as the first release reads it.
TEST(SemanticLevels, OldEntriesGetRowsOfTheNewestFormats) {
  TestReplica replica;
  auto formats = [&] {
    std::string all;
    for (const auto& [row, value] : replica.sent_rows())
      if (row[0] != char(engine::RowKind::kRecord) && !value.empty())
        all += std::to_string(int(value[0]));
    return all;
  };
  replica.apply(set_command("k", "a", 1));
  EXPECT_EQ(formats(), "24");
  replica.stage(set_command("k", "b", 2), LogTime(), SemanticLevel(3));
  replica.write();
  EXPECT_EQ(formats(), "2241") << "two rows of operations, state, descriptor";
  replica.reopen();
  EXPECT_EQ(replica.machine().level(), SemanticLevel(3));
  EXPECT_TRUE(replica.stage(set_command("k", "b", 2)).replayed);
}

}  // namespace
}  // namespace kahuna::partition
