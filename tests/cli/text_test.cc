#include "kahuna/cli/output/text.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/data/entries.h"
#include "kahuna/cli/output/json.h"
#include "kahuna/cli/output/log.h"

namespace kahuna::cli {
namespace {

TEST(Text, EscapesJson) {
  EXPECT_EQ(text::quoted("a\"b\\c\nd\x01"), "\"a\\\"b\\\\c\\nd\\u0001\"");
  EXPECT_EQ(text::quoted("aloha \xe2\x80\xa6"), "\"aloha \xe2\x80\xa6\"");
  EXPECT_EQ(text::quoted("\xff"), "\"\xef\xbf\xbd\"");
}

TEST(Text, NamesALeaseWithItsLeadingZeros) {
  const std::string_view named = R"("lease":"00000000000000ab")";
  EXPECT_NE(expiry_fields({}, 0xab).json().find(named), std::string::npos);
  KeyEntry entry;
  entry.lease = 0xab;
  EXPECT_NE(json_line(entry).find(named), std::string::npos);
}

TEST(Text, TellsUtf8FromOtherBytes) {
  EXPECT_TRUE(text::is_utf8("\xf0\x9f\x8c\xba"));
  EXPECT_FALSE(text::is_utf8("\xc0\x80")) << "overlong";
  EXPECT_FALSE(text::is_utf8("\xed\xa0\x80")) << "surrogate";
  EXPECT_FALSE(text::is_utf8("\xe2\x80")) << "cut short";
}

TEST(Text, BytesThatAreNoTextBecomeBase64) {
  EXPECT_EQ(Object().text_or_bytes("value", "x").json(), R"({"value":"x"})");
  EXPECT_EQ(Object().text_or_bytes("value", std::string("\xff\x00", 2)).json(),
            R"({"value_base64":"/wA="})");
  EXPECT_EQ(text::to_base64("any carnal pleas"), "YW55IGNhcm5hbCBwbGVhcw==");
}

TEST(Text, WritesAndReadsHex) {
  EXPECT_EQ(text::to_hex("\x01\xfe"), "01fe");
  EXPECT_EQ(text::from_hex("01Fe"), "\x01\xfe");
  for (const char* bad : {"1", "0g", "-1", "+1"}) EXPECT_FALSE(text::from_hex(bad)) << bad;
}

TEST(Text, QuotesAWordForAShell) {
  EXPECT_EQ(shell_word("foo/1 $x"), "'foo/1 $x'");
  EXPECT_EQ(shell_word("it's\xff\\"), "$'it\\'s\\xff\\\\'");
}

TEST(Text, GuessesTheNearestWord) {
  const std::vector<std::string> keys = {"listen", "founders", "data"};
  EXPECT_EQ(nearest("lisen", keys), "listen");
  EXPECT_EQ(nearest("founder", keys), "founders");
  EXPECT_EQ(nearest("zzzzzzzz", keys), "");
}

TEST(Text, AlignsColumns) {
  EXPECT_EQ(table({{"A", "B"}, {"long", "x"}}), "A     B\nlong  x\n");
}

TEST(Text, ShortensDurations) {
  EXPECT_EQ(short_duration(Duration::nanos(850)), "850ns");
  EXPECT_EQ(short_duration(Duration::micros(12)), "12us");
  EXPECT_EQ(short_duration(Duration::micros(4560)), "4.56ms");
  EXPECT_EQ(short_duration(Duration::millis(1500)), "1.5s");
  EXPECT_EQ(short_duration(Duration::micros(999'900)), "1s");
  EXPECT_EQ(short_duration(Duration::seconds(1500)), "1500s");
  EXPECT_EQ(long_duration(Duration::millis(999)), "0s");
  EXPECT_EQ(long_duration(Duration::seconds(125)), "2m5s");
  EXPECT_EQ(long_duration(Duration::seconds(3'659)), "1h");
  EXPECT_EQ(long_duration(Duration::seconds(648'000)), "7d12h");
}

RC_GTEST_PROP(Json, ReadsBackWhatWasWritten, (std::string text)) {
  for (char& c : text) c &= 0x7f;
  text += "\xf0\x9f\x8c\xba";
  const Result<Json> value = parse_json("{\"k\": [" + text::quoted(text) + ", -1.5e3, true, null]}");
  RC_ASSERT(value.has_value());
  RC_ASSERT((*value)["k"].items[0].text == text);
  RC_ASSERT((*value)["k"].items[1].text == "-1.5e3");
  RC_ASSERT((*value)["k"].items[2].is_true());
  RC_ASSERT((*value)["none"].kind == Json::Kind::kNull);
}

TEST(Json, KeepsTheTextOfNumbersAndRepeatedNames) {
  EXPECT_EQ(text::parse_imported_json("[\t\"a\\\"\tb\"]").value().items.at(0).text, "a\"\tb");
  const Json value = parse_json(R"({"a":1.50,"a":123456789012345678901234,"b":-0})").value();
  EXPECT_EQ(value.names, (std::vector<std::string>{"a", "a", "b"}));
  EXPECT_EQ(value["a"].text, "1.50");
  EXPECT_EQ(value.items[1].text, "123456789012345678901234");
  EXPECT_EQ(value["b"].text, "-0");
}

TEST(Json, RefusesWhatIsNotJson) {
  for (const char* text :
       {"", "{", "[1,]", "{\"a\"}", "\"", "\"\\x\"", "1 2", "nul", "\"\\u12g4\""}) {
    EXPECT_FALSE(parse_json(text).has_value()) << text;
  }
  EXPECT_FALSE(parse_json(std::string(1000, '[')).has_value()) << "too deep";
}

TEST(Log, QuotesWhatIsNotPlain) {
  EXPECT_EQ(log_line(WallTime::from_nanos(1'500'000'000), Level::kInfo, "serving",
                     {{"name", "n1"}, {"text", "two words"}, {"empty", ""}}),
            "time=1970-01-01T00:00:01.500Z level=info event=serving name=n1 text=\"two words\" "
            "empty=\"\"");
}

}  // namespace
}  // namespace kahuna::cli
