#include <gtest/gtest.h>

#include <limits>

#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/protocol/writer.h"

namespace kahuna::gateway::redis {
namespace {

std::string written(const Reply& reply, Version version = Version::kResp2) {
  std::string out = "before";
  write(out, reply, version);
  EXPECT_TRUE(out.starts_with("before"));
  return out.substr(6);
}

TEST(RedisWriter, WritesEachKind) {
  EXPECT_EQ(written(Reply::ok()), "+OK\r\n");
  EXPECT_EQ(written(Reply::integer(std::numeric_limits<int64_t>::min())),
            ":-9223372036854775808\r\n");
  EXPECT_EQ(written(Reply::bulk("a\r\nb")), "$4\r\na\r\nb\r\n");
  EXPECT_EQ(written(Reply::bulk("")), "$0\r\n\r\n");
  EXPECT_EQ(written(Reply::list({Reply::integer(1), Reply::list({}), Reply::nil()})),
            "*3\r\n:1\r\n*0\r\n$-1\r\n");
}

TEST(RedisWriter, KeepsErrorsOnOneLine) {
  EXPECT_EQ(written(Reply::error("ERR a\r\n+OK")), "-ERR a  +OK\r\n");
}

TEST(RedisWriter, DiffersByVersion) {
  const Reply map{.kind = Reply::Kind::kMap, .items = {Reply::bulk("f"), Reply::integer(1)}};
  const Reply nil_list{.kind = Reply::Kind::kNilList};
  EXPECT_EQ(written(map), "*2\r\n$1\r\nf\r\n:1\r\n");
  EXPECT_EQ(written(map, Version::kResp3), "%1\r\n$1\r\nf\r\n:1\r\n");
  EXPECT_EQ(written(Reply::nil(), Version::kResp3), "_\r\n");
  EXPECT_EQ(written(nil_list), "*-1\r\n");
  EXPECT_EQ(written(nil_list, Version::kResp3), "_\r\n");
}

TEST(RedisText, FitsPatterns) {
  const auto expect = [](std::string_view pattern, std::string_view text, bool does) {
    EXPECT_EQ(fits(pattern, text), does) << pattern << " " << text;
  };
  expect("*", "", true);
  expect("", "a", false);
  expect("user:*", "user:1", true);
  expect("user:?", "user:", false);
  expect("*a*b", "xaxbxb", true);
  expect("*a*b", "xbxa", false);
  expect("h[ae]llo", "hello", true);
  expect("h[^e]llo", "hello", false);
  expect("h[a-c]", "hb", true);
  expect("h[c-a]", "hb", true);
  expect("h[a-c]", "h", false);
  expect("a\\*", "a*", true);
  expect("a\\*", "ab", false);
  expect("[\\]]", "]", true);
  expect("h[a", "ha", true);
  expect("\\", "\\", true);
  // Quickly, too.
  expect("*a*a*a*a*a*a*a*a*a*a*b", std::string(10'000, 'a'), false);
}

TEST(RedisText, ReadsAndWritesNumbers) {
  EXPECT_EQ(read_integer("-9223372036854775808"), std::numeric_limits<int64_t>::min());
  for (const std::string_view text :
       {"", "-", "+5", "010", "-0", " 1", "1 ", "1.5", "9223372036854775808"})
    EXPECT_FALSE(read_integer(text)) << text;
  EXPECT_EQ(float_text(*read_float("1.5") + *read_float("2.10")), "3.6");
  EXPECT_EQ(float_text(*read_float("-2") + *read_float("2")), "0");
  EXPECT_EQ(float_text(*read_float("5e3")), "5000");
  for (const std::string_view text : {"", "abc", "1x", " 1", "nan", "1e99999"})
    EXPECT_FALSE(read_float(text)) << text;
}

TEST(RedisValues, RefusesStringsThatLookLikeCollections) {
  const std::string begin(partition::kCollectionBegin);
  EXPECT_TRUE(is_collection(begin + "of any type"));
  EXPECT_TRUE(refuse_text(begin + "of any type"));
  EXPECT_FALSE(refuse_text(begin.substr(0, begin.size() - 1)));
  EXPECT_FALSE(refuse_text("text"));
}

}  // namespace
}  // namespace kahuna::gateway::redis
