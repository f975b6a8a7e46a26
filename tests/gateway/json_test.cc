#include <gtest/gtest.h>

#include "kahuna/gateway/compat/operations.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"

namespace kahuna::gateway::rest {
namespace {

text::Reader read(std::string_view text) {
  auto reader = text::Reader::parse(text);
  EXPECT_TRUE(reader) << text;
  return *std::move(reader);
}

TEST(RestReader, FindsFieldsWithoutRegardToCase) {
  const text::Reader in = read(R"({"KEY":"a","Durability":1,"unknown":[1,{}]})");
  EXPECT_EQ(in.text("key"), "a");
  EXPECT_EQ(in.integer("durability"), 1);
  EXPECT_EQ(in.integer("expiresMs", 7), 7);
  EXPECT_EQ(in.wrong(), "");
}

TEST(RestReader, DistinguishesNullFromAnEmptyText) {
  const text::Reader in = read(R"({"a":null,"b":""})");
  EXPECT_EQ(in.bytes("a"), std::nullopt);
  EXPECT_EQ(in.bytes("b"), "");
}

TEST(RestReader, NamesTheFirstFieldThatIsWrong) {
  const std::pair<const char*, const char*> kWrong[] = {{R"({"n":"1"})", "n"},
                                                        {R"({"n":1.5})", "n"},
                                                        {R"({"n":99999999999})", "n"},
                                                        {R"({"n":true})", "n"}};
  for (const auto& [text, field] : kWrong) {
    const text::Reader in = read(text);
    (void)in.integer("n");
    (void)in.integer("m");
    EXPECT_NE(in.wrong().find(field), std::string::npos) << text;
  }
  const text::Reader in = read(R"({"value":"not base64!"})");
  EXPECT_EQ(in.bytes("value"), std::nullopt);
  EXPECT_NE(in.wrong(), "");
}

TEST(RestReader, SaysWhereTheTextStopsBeingJson) {
  const auto in = text::Reader::parse("{\n\"a\": 1,\n}");
  ASSERT_FALSE(in);
  EXPECT_NE(in.error().text.find("line 3"), std::string::npos) << in.error().text;
  for (const char* text : {"", "{", "[]", "null", "{} {}", "{}x"})
    EXPECT_FALSE(text::Reader::parse(text)) << text;
}

TEST(RestWriter, RoundTrips) {
  for (size_t size = 0; size < 70; ++size) {
    std::string bytes;
    for (size_t i = 0; i < size; ++i) bytes.push_back(static_cast<char>(i * 37 + size));
    const std::string text =
        text::Object().bytes("value", bytes).moment("at", {3, 1700000000000, 9}).json();
    const text::Reader in = read(text);
    EXPECT_EQ(in.bytes("value"), bytes);
    EXPECT_EQ(in.moment<compat::Moment>("at"), (compat::Moment{3, 1700000000000, 9}));
    EXPECT_EQ(in.wrong(), "");
  }
}

TEST(RestWriter, WritesTextThatEveryParserTakes) {
  EXPECT_EQ(text::quoted("a\"b\\c\n\x01"), R"("a\"b\\c\n\u0001")");
  EXPECT_EQ(text::quoted("ключ 🙂"), "\"ключ 🙂\"");
  EXPECT_EQ(text::quoted("a\xff\xc0\x80z"), "\"a\ufffd\ufffd\ufffdz\"");
  EXPECT_EQ(text::quoted("\xed\xa0\x80"), "\"\ufffd\ufffd\ufffd\"");
  EXPECT_EQ(text::quoted("\x7f\u009b\u2028"), R"("\u007f\u009b\u2028")");
}

TEST(RestWriter, JoinsFieldsAndLists) {
  const text::Object inner = text::Object().fixed("f", 0.25, 3).values("v", std::vector<int>{1, 2});
  EXPECT_EQ(text::Object().append({}).append(inner).object("o", {}).json(),
            R"({"f":0.250,"v":[1,2],"o":{}})");
  EXPECT_EQ(text::tuple_of(1, "a", true), R"([1,"a",true])");
}

}  // namespace
}  // namespace kahuna::gateway::rest
