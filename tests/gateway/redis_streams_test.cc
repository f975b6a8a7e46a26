// Streams where redis_random.py cannot compare them with Redis: time, pages and our own limits.
#include <gtest/gtest.h>

#include <ranges>

#include "kahuna/collections/stream.h"
#include "kahuna/gateway/redis/streams/streams.h"
#include "tests/client/memory_host.h"
#include "tests/gateway/memory_work.h"

namespace kahuna::gateway::redis {
namespace {

class RedisStreams : public ::testing::Test {
 protected:
  static std::vector<std::string_view> words(std::string_view line) {
    std::vector<std::string_view> args;
    for (const auto word : std::views::split(line, ' '))
      args.emplace_back(word.begin(), word.end());
    return args;
  }
  static std::string shown(const Result<Reply>& reply) {
    if (!reply) return reply.error().text;
    std::string text =
        reply->kind == Reply::Kind::kInteger ? std::to_string(reply->number) : reply->text;
    for (const Reply& item : reply->items) text += (text.empty() ? "" : " ") + shown(item);
    return text;
  }
  std::string run(std::string_view line) {
    return shown(commands_.find(words(line)[0])->run(words(line), db_));
  }
  std::string run_at(Now now, decltype(streams::xadd)* command, std::string_view line) {
    return shown(command(words(line), db_, now));
  }
  void fill(int count, size_t bytes = 1) {
    for (int i = 0; i < count; ++i) run("XADD s 1-* f " + std::string(bytes, 'v'));
    run("XGROUP CREATE s g 0");
  }
  std::string value() { return db_.lookup("s")->value; }

  testing::MemoryHost host_;
  Commands commands_{host_};
  MemoryDatabase db_;
};

TEST_F(RedisStreams, IdsRiseWhenTheClockFalls) {
  EXPECT_EQ(run_at(9, streams::xadd, "XADD s * f v"), "9-0");
  EXPECT_EQ(run_at(5, streams::xadd, "XADD s * f v"), "9-1");
  run("XADD s 9-18446744073709551615 f v");
  EXPECT_TRUE(run("XADD s 9-* f v").starts_with("ERR The ID"));
  EXPECT_EQ(run_at(5, streams::xadd, "XADD s * f v"), "10-0");
}

TEST_F(RedisStreams, ApproximateTrimRemovesWholeBlocks) {
  fill(450);
  EXPECT_EQ(run("XTRIM s MAXLEN ~ 351"), "0");
  EXPECT_EQ(run("XTRIM s MAXLEN ~ 10 LIMIT 150"), "100");
  EXPECT_EQ(run("XTRIM s MINID ~ 1-440"), "300");
  EXPECT_EQ(run("XTRIM s MAXLEN ~ 0"), "50");
  EXPECT_EQ(run("TYPE s"), "stream");
  EXPECT_TRUE(db_.pages.empty());
  fill(5, 5000);
  EXPECT_EQ(run("XTRIM s MAXLEN ~ 2"), "3");
}

TEST_F(RedisStreams, ClaimsOnlyIdleEntries) {
  fill(1);
  run_at(1000, streams::xread, "XREADGROUP GROUP g a STREAMS s >");
  EXPECT_EQ(run_at(900, streams::xpending, "XPENDING s g - + 9"), "1-0 a 0 1");
  EXPECT_EQ(run_at(1499, streams::xclaim, "XCLAIM s g b 500 1-0"), "");
  EXPECT_EQ(run_at(1500, streams::xclaim, "XCLAIM s g b 500 1-0"), "1-0 f v");
  EXPECT_EQ(run_at(1600, streams::xpending, "XPENDING s g IDLE 100 - + 9"), "1-0 b 100 2");
}

TEST_F(RedisStreams, AnIdleConsumerRarelyWrites) {
  fill(1);
  run_at(1000, streams::xread, "XREADGROUP GROUP g a STREAMS s >");
  const std::string before = value();
  run_at(1999, streams::xread, "XREADGROUP GROUP g a STREAMS s >");
  EXPECT_EQ(value(), before);
  run_at(2000, streams::xread, "XREADGROUP GROUP g a STREAMS s >");
  EXPECT_EQ(run_at(2001, streams::xinfo, "XINFO CONSUMERS s g"),
            "name a pending 1 idle 1 inactive 1001");
}

TEST_F(RedisStreams, CopiesKeepEntriesAndGroups) {
  fill(300);
  run("XREADGROUP GROUP g a COUNT 200 STREAMS s >");
  run("XDEL s 1-7");
  run("COPY s copied");
  const auto whole = collections::read_stream(db_, "s", value());
  db_.put("built", collections::write_stream(db_, "built", whole.value()).value(), std::nullopt);
  for (const std::string key : {"copied", "built"})
    EXPECT_EQ(run("XINFO STREAM " + key + " FULL COUNT 0"), run("XINFO STREAM s FULL COUNT 0"));
}

TEST_F(RedisStreams, ConsumersDrainAStreamAndProducersDoNot) {
  fill(2);
  for (const std::string_view line :
       {"XREADGROUP GROUP g a STREAMS s >", "XACK s g 1-0", "XTRIM s MAXLEN 0", "XADD s * f v"}) {
    const std::string before = value();
    run(line);
    EXPECT_EQ(collections::only_drains(before, value()), !line.starts_with("XADD")) << line;
  }
}

TEST_F(RedisStreams, RefusesLongNames) {
  const std::string name(collections::kStreamNameBytesMax + 1, 'n');
  EXPECT_TRUE(run("XGROUP CREATE s " + name + " 0 MKSTREAM").starts_with("ERR the name"));
  EXPECT_EQ(run("EXISTS s"), "0");
}

TEST_F(RedisStreams, FindsKeysBehindOptions) {
  std::string keys;
  each_key(*commands_.find("xreadgroup"), words("XREADGROUP GROUP streams streams STREAMS a b > >"),
           [&](std::string_view key) { keys += key; });
  EXPECT_EQ(keys, "ab");
}

}  // namespace
}  // namespace kahuna::gateway::redis
