// The steps of a replication stream, and the rules of an import's state.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <ranges>

#include "kahuna/follow/steps.h"

namespace kahuna::follow {
namespace {

// Commands end with ";", and words with a blank.
std::string stream_of(std::string_view text) {
  std::string bytes;
  for (const auto command : std::views::split(text, ';')) {
    auto words = std::views::split(command, ' ');
    bytes += fmt::format("*{}\r\n", std::ranges::distance(words));
    for (const auto word : words)
      bytes += fmt::format("${}\r\n{}\r\n", word.size(), std::string_view(word));
  }
  return bytes;
}

// The steps that have an effect.
std::string outline(std::string_view text, size_t step_bytes_max = 1000) {
  std::deque<Step> steps;
  const std::string bytes = stream_of(text);
  EXPECT_TRUE(StepReader({}, step_bytes_max).read(bytes, steps));
  EXPECT_EQ(steps.back().end, bytes.size());
  std::string all;
  for (const Step& step : steps) {
    std::vector<std::string> parts(step.losses.size(), "loss");
    for (const int database : step.flushed) parts.push_back(fmt::format("flush {}", database));
    for (const auto& each : unpack_commands(step.commands).value_or(std::vector<PackedCommand>()))
      parts.push_back(fmt::format("{}: {}", each.database, fmt::join(each.args, " ")));
    if (!parts.empty()) all += fmt::format("[{}]", fmt::join(parts, ", "));
  }
  return all;
}

TEST(FollowSteps, ATransactionIsOneStep) {
  EXPECT_EQ(outline("PING;SELECT 2;MULTI;INCR a;SELECT 3;INCR b;PUBLISH c d;EXEC;DEL e"),
            "[2: INCR a, 3: INCR b][3: DEL e]");
}

TEST(FollowSteps, AFlushCancelsTheEarlierWritesOfItsTransaction) {
  EXPECT_EQ(outline("MULTI;SET a 1;SELECT 1;SET b 1;FLUSHDB;SET c 1;EXEC"),
            "[flush 1, 0: SET a 1, 1: SET c 1]");
}

TEST(FollowSteps, ConditionsOfTheMasterAreDropped) {
  EXPECT_EQ(outline("PEXPIREAT a 5 GT;XADD s MAXLEN = 5 LIMIT 9 1-1 limit 2"),
            "[0: PEXPIREAT a 5][0: XADD s MAXLEN = 5 1-1 limit 2]");
}

TEST(FollowSteps, AnEntryThatTheMasterHasDeduplicatedIsDropped) {
  EXPECT_EQ(outline("MULTI;XADD s IDMP shop 7 1-1 a 1;XADD s IDMP shop 7 * a 1;EXEC"),
            "[0: XADD s 1-1 a 1]");
}

TEST(FollowSteps, ATransactionAboveTheLimitIsOneLoss) {
  EXPECT_EQ(outline("MULTI;INCR a;SET b " + std::string(2000, 'x') + ";INCR c;EXEC;INCR d"),
            "[loss][0: INCR d]");
}

TEST(FollowSteps, AnUnfinishedTransactionIsNoStep) {
  StepReader reader({});
  std::deque<Step> steps;
  ASSERT_TRUE(reader.read(stream_of("MULTI;INCR a"), steps));
  EXPECT_TRUE(steps.empty() && reader.is_midway());
  EXPECT_FALSE(reader.read("*1\r\n:5\r\n", steps));
}

TEST(FollowState, ARequestTakesEffectOnceAndOnlyForTheOwner) {
  const State first{.phase = Phase::kStreaming, .owner = 7, .position = {.offset = 10}};
  const Request request{Verb::kAdvance, first, {.phase = first.phase, .position = {.offset = 20}}};
  const State second = next_state(first, request, 0).value_or(State());
  EXPECT_EQ(second.position.offset, 20);
  EXPECT_FALSE(next_state(second, request, 0));
  const State adopted = next_state(first, {Verb::kAdopt, first, {.owner = 9}}, 0).value_or(first);
  EXPECT_FALSE(next_state(adopted, request, 0));
}

TEST(FollowState, AWriteAfterTheLastCheckForbidsTheCutOver) {
  const State checked{.phase = Phase::kStreaming, .owner = 7, .position = {.last_write = 10}};
  State later = checked;
  later.position.offset = 50;
  EXPECT_TRUE(next_state(later, {Verb::kCutOver, checked}, 0));
  later.position.last_write = 50;
  EXPECT_FALSE(next_state(later, {Verb::kCutOver, checked}, 0));
}

}  // namespace
}  // namespace kahuna::follow
