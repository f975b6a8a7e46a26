// Transcripts of shared keys and channels that their checkers must accept or reject.
#include <gtest/gtest.h>

#include "sim/frontends/redis/channels.h"
#include "sim/frontends/redis/limiter.h"
#include "sim/frontends/redis/queue_checker.h"

namespace kahuna::sim::redis {
namespace {

Call done_call(uint64_t began, uint64_t ended) {
  return {0, began, ended, Call::Outcome::kDone};
}
Call unknown_call(uint64_t began) {
  return {0, began};
}
Call refused_call(uint64_t began) {
  return {0, began, Call::kNever, Call::Outcome::kRefused};
}

bool accepts_counts(std::deque<Count> counts) {
  return check_limiter({.counts = std::move(counts)}).finding == Finding::kOk;
}

TEST(RedisLimiter, RequiresDistinctAnswersThatRiseInRealTime) {
  EXPECT_TRUE(accepts_counts({{done_call(1, 3), "k", 2}, {done_call(2, 4), "k", 1}}));
  EXPECT_FALSE(accepts_counts({{done_call(1, 3), "k", 1}, {done_call(2, 4), "k", 1}}));
  EXPECT_FALSE(accepts_counts(
      {{unknown_call(1), "k"}, {done_call(2, 3), "k", 2}, {done_call(4, 5), "k", 1}}));
}

TEST(RedisLimiter, CountsAnUnknownCallOnceAndARefusedOneNever) {
  EXPECT_TRUE(accepts_counts({{unknown_call(1), "k"}, {done_call(2, 3), "k", 2}}));
  EXPECT_FALSE(accepts_counts({{unknown_call(1), "k"}, {done_call(2, 3), "k", 3}}));
  EXPECT_FALSE(accepts_counts({{refused_call(1), "k"}, {done_call(2, 3), "k", 2}}));
  EXPECT_FALSE(accepts_counts({{done_call(2, 3), "k", 2}, {unknown_call(4), "k"}}));
}

TEST(RedisLimiter, ComparesTheFinalRead) {
  for (const int64_t value : {0, 1, 2})
    EXPECT_EQ(accepts_counts({{done_call(1, 2), "k", 1}, {done_call(3, 4), "k", value, true}}),
              value == 1);
}

Pop pop_of(Call call, std::vector<std::string> elements = {}, size_t count = 1) {
  return {.call = call, .keys = {"q"}, .count = count, .key = "q", .elements = std::move(elements)};
}
Pop rest_of(std::vector<std::string> elements) {
  return pop_of(done_call(98, 99), std::move(elements), SIZE_MAX);
}
// "a" is pushed before "b", and the push of "x" is refused. The push of "u" has an unknown outcome.
bool accepts_pops(std::deque<Pop> pops, std::optional<std::vector<std::string>> moved = {}) {
  Transcript transcript{.pushes = {{unknown_call(1), "q", {"u"}},
                                   {done_call(2, 3), "q", {"a"}},
                                   {done_call(4, 5), "q", {"b"}},
                                   {refused_call(6), "q", {"x"}}},
                        .pops = std::move(pops)};
  if (moved) transcript.destinations["moved"] = *moved;
  return check_queues(transcript).finding == Finding::kOk;
}

TEST(RedisQueues, RejectDuplicatesAndInventions) {
  EXPECT_TRUE(accepts_pops({pop_of(done_call(10, 11), {"a"}), rest_of({"b", "u"})}));
  EXPECT_FALSE(accepts_pops({pop_of(done_call(10, 11), {"a"}), rest_of({"a", "b"})}));
  EXPECT_FALSE(accepts_pops({rest_of({"a", "b", "x"})}));
  EXPECT_FALSE(accepts_pops({rest_of({"a", "b", "z"})}));
  EXPECT_FALSE(accepts_pops({pop_of(done_call(0, 1), {"a"}), rest_of({"b"})}));
}

TEST(RedisQueues, LoseElementsOnlyToUnknownPops) {
  EXPECT_FALSE(accepts_pops({rest_of({"b"})}));
  EXPECT_FALSE(accepts_pops({pop_of(refused_call(10)), rest_of({"b"})}));
  EXPECT_TRUE(accepts_pops({pop_of(unknown_call(10)), rest_of({"b"})}));
  EXPECT_FALSE(accepts_pops({pop_of(unknown_call(10)), rest_of({})}));
  EXPECT_TRUE(accepts_pops({pop_of(unknown_call(10), {}, 2), rest_of({})}));
  EXPECT_FALSE(accepts_pops({pop_of(done_call(10, 11), {"b"}), pop_of(unknown_call(12))}));
}

TEST(RedisQueues, KeepTheOrderOfRealTime) {
  EXPECT_TRUE(accepts_pops({pop_of(done_call(10, 12), {"b"}), pop_of(done_call(11, 13), {"a"})}));
  EXPECT_FALSE(accepts_pops({pop_of(done_call(10, 11), {"b"}), pop_of(done_call(12, 13), {"a"})}));
  EXPECT_FALSE(accepts_pops({rest_of({"b", "a"})}));
}

TEST(RedisQueues, LetNoPopMissAnElement) {
  Pop empty = pop_of(done_call(10, 11));
  EXPECT_FALSE(accepts_pops({empty, rest_of({"a", "b"})}));
  empty.blocks = true;
  EXPECT_FALSE(accepts_pops({empty, rest_of({"a", "b"})}));
}

TEST(RedisQueues, RejectAPopThatPassesOverAnEarlierKey) {
  for (const bool is_first : {true, false}) {
    Pop pop = pop_of(done_call(10, 11), {"a"});
    pop.keys.insert(is_first ? pop.keys.end() : pop.keys.begin(), "other");
    const Transcript transcript{
        .pushes = {{done_call(1, 2), "q", {"a"}}, {done_call(3, 4), "other", {"b"}}},
        .pops = {pop}};
    EXPECT_EQ(check_queues(transcript).finding == Finding::kOk, is_first);
  }
}

TEST(RedisQueues, FindEachMovedElementOnce) {
  using Texts = std::vector<std::string>;
  Pop move = pop_of(done_call(10, 11), {"a"});
  move.destination = "moved";
  EXPECT_TRUE(accepts_pops({move}, Texts{"a"}));
  for (const Texts& wrong : {Texts{}, Texts{"a", "a"}, Texts{"a", "b"}})
    EXPECT_FALSE(accepts_pops({move}, wrong));
}

// Message 0 precedes the subscription. One publisher sends 1 to 4: 1 is unknown, and 4 is refused.
// Message 5 has another channel.
bool accepts_messages(const std::vector<int>& numbers, bool has_settled) {
  Transcript transcript{.messages = {{done_call(1, 2), "c", 1},
                                     {unknown_call(5), "c", 2},
                                     {done_call(6, 7), "c", 2},
                                     {done_call(6, 7), "c", 2},
                                     {refused_call(8), "c", 2},
                                     {done_call(9, 10), "d", 3}}};
  Subscription& subscription = transcript.subscriptions.emplace_back(done_call(3, 4), "c");
  for (const int number : numbers) subscription.received.emplace_back("c", std::to_string(number));
  subscription.has_settled = has_settled;
  return check_channels(transcript).finding == Finding::kOk;
}

TEST(RedisChannels, DeliverAtMostOnceAndInOrder) {
  EXPECT_TRUE(accepts_messages({0, 2, 3, 1}, false));
  for (const std::vector<int>& wrong : {std::vector{2, 2}, {3, 2}, {4}, {5}, {6}})
    EXPECT_FALSE(accepts_messages(wrong, false)) << wrong[0];
}

TEST(RedisChannels, OweMessagesOnlyToSubscribersThatStayConnected) {
  EXPECT_TRUE(accepts_messages({2}, false));
  EXPECT_FALSE(accepts_messages({2}, true));
  EXPECT_TRUE(accepts_messages({2, 3}, true));
}

TEST(RedisChannels, SkipNoMessageOfAPublisher) {
  EXPECT_FALSE(accepts_messages({3}, false));
}

}  // namespace
}  // namespace kahuna::sim::redis
