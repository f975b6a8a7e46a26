// Calls on a shared stream that its checker must accept or reject.
#include <gtest/gtest.h>

#include <functional>

#include "sim/frontends/redis/stream_checker.h"

namespace kahuna::sim::redis {
namespace {

// Two entries are added, read and delivered, and the first is acknowledged.
bool accepts_stream(const std::function<void(StreamLog&)>& change) {
  using enum StreamCall::What;
  const auto at = [](uint64_t time) {
    return Call{0, 2 * time, (2 * time) + 1, Call::Outcome::kDone};
  };
  const StreamEntries both{{{1, 0}, "a"}, {{2, 0}, "b"}};
  Transcript transcript;
  StreamLog& log = transcript.streams["s"];
  log.calls = {{at(1), kAdd, {both[0]}},
               {at(2), kAdd, {both[1]}},
               {at(3), kRead, both, 5},
               {at(4), kDeliver, both, 5},
               {at(5), kAck, {both[0]}}};
  log.final_read = at(9);
  log.entries = both;
  log.pending = log.owned = {both[1].first};
  change(log);
  return check_streams(transcript).finding == Finding::kOk;
}

TEST(RedisStreamChecker, RequiresEachEntryOnceAndInOrder) {
  EXPECT_TRUE(accepts_stream([](StreamLog& log) { log.calls[1].call = {}; }));
  EXPECT_FALSE(accepts_stream([](StreamLog& log) { log.entries.pop_back(); }));
  EXPECT_FALSE(accepts_stream([](StreamLog& log) { log.entries.push_back({{3, 0}, "a"}); }));
  EXPECT_FALSE(
      accepts_stream([](StreamLog& log) { std::swap(log.calls[0].call, log.calls[1].call); }));
  EXPECT_FALSE(accepts_stream([](StreamLog& log) { log.calls[2].entries.pop_back(); }));
  EXPECT_FALSE(accepts_stream([](StreamLog& log) { log.calls[2].entries = {log.entries[1]}; }));
}

TEST(RedisStreamChecker, KeepsADeliveryPendingUntilItIsAcknowledged) {
  EXPECT_TRUE(accepts_stream([](StreamLog&) {}));
  EXPECT_FALSE(accepts_stream([](StreamLog& log) { log.calls.push_back(log.calls[3]); }));
  EXPECT_FALSE(accepts_stream([](StreamLog& log) { log.calls.pop_back(); }));
  EXPECT_FALSE(accepts_stream([](StreamLog& log) { log.calls[4].entries = log.entries; }));
  EXPECT_FALSE(accepts_stream([](StreamLog& log) { log.owned.emplace(2, 0); }));
}

}  // namespace
}  // namespace kahuna::sim::redis
