#include "kahuna/cli/arguments/script_source.h"

#include <gtest/gtest.h>

#include "kahuna/cli/output/script_outcome.h"
#include "kahuna/text/encoding.h"
#include "tests/cli/fixture.h"

namespace kahuna::cli {
namespace {

constexpr std::string_view kScript = "set @key @value return @key";

// "@a=1 @b=2", or the error.
std::string read(const std::vector<std::string>& words, std::string_view script = kScript) {
  const auto parameters = read_parameters(words, script);
  if (!parameters) return "(" + parameters.error().text + ")";
  std::string all;
  for (const auto& [name, value] : *parameters)
    all += (all.empty() ? "" : " ") + name + "=" + value;
  return all;
}

TEST(ScriptParameters, HaveTheirNameWithOrWithoutTheSign) {
  EXPECT_EQ(read({"key=a", "@value=1"}), "@key=a @value=1");
  EXPECT_EQ(read({}), "");
}

TEST(ScriptParameters, ValuesAreTakenAsTheyAre) {
  EXPECT_EQ(read({"value="}), "@value=");
  EXPECT_EQ(read({"value=a=b="}), "@value=a=b=");
  EXPECT_EQ(read({"value=@key [1,2] "}), "@value=@key [1,2] ");
}

TEST(ScriptParameters, ErrorsNameTheCause) {
  const auto says = [](const std::vector<std::string>& words, std::string_view text,
                       std::string_view script = kScript) {
    EXPECT_NE(read(words, script).find(text), std::string::npos) << read(words, script);
  };
  for (const char* word : {"key", "=5", "@=5", "a b=5", "k.x=5", "@@key=5", ""})
    says({word}, "'" + std::string(word) + "' gives no parameter a value: write NAME=VALUE");
  says({"key=1", "@key=2"}, "the parameter @key is given twice");
  says({"kye=1"}, "the script does not use @kye, but @key, @value; did you mean @key?");
  says({"x=1"}, "it has no parameters", "return 5");
}

TEST(ScriptParameters, AreNotValidatedAgainstAMalformedScript) {
  EXPECT_EQ(read({"x=1"}, "return 'no end"), "@x=1");
  EXPECT_EQ(read({"x=1"}, "-- @x\nreturn 1"), "(the script does not use @x: it has no parameters)");
}

TEST(ScriptSource, IsTheSameFromAnyEditor) {
  for (const char* text : {"return 1\nreturn 2", "\xef\xbb\xbfreturn 1\r\nreturn 2"}) {
    const auto read = read_script(ConfigFile(text).path);
    ASSERT_TRUE(read.has_value()) << read.error().text;
    EXPECT_EQ(*read, "return 1\nreturn 2");
  }
}

TEST(ScriptSource, HasItsLimitInBytesOfTheScript) {
  const std::string longest(65'536, ' ');
  EXPECT_TRUE(read_script(ConfigFile(longest).path).has_value());
  EXPECT_TRUE(read_script(ConfigFile("\xef\xbb\xbf" + longest).path).has_value());
  for (const size_t more : {size_t{1}, size_t{1} << 20}) {
    const ConfigFile file(longest + std::string(more, ' '));
    const auto read = read_script(file.path);
    ASSERT_FALSE(read.has_value());
    EXPECT_EQ(read.error().code, ErrorCode::kTooLarge);
    EXPECT_EQ(read.error().text, file.path + ": a script has at most 65536 bytes (64 KiB)");
  }
}

TEST(ScriptSource, ReportsFileErrors) {
  const auto says = [](const std::string& path, std::string_view text) {
    const auto read = read_script(path);
    ASSERT_FALSE(read.has_value()) << path;
    EXPECT_EQ(read.error().code, ErrorCode::kInvalid);
    EXPECT_NE(read.error().text.find(path), std::string::npos) << read.error().text;
    EXPECT_NE(read.error().text.find(text), std::string::npos) << read.error().text;
  };
  says("/tmp", "Is a directory");
  says("/tmp/no such file", "No such file");
  says(ConfigFile(std::string("\x7f\x45LF\0\0", 6)).path, "line 1 has a zero byte");
  says(ConfigFile("return 1\nreturn '\xff'").path, "line 2 is not UTF-8");
}

TEST(ScriptOutcome, FailuresHaveAStatusAndAReason) {
  using client::ScriptOutcome;
  using Kind = ScriptOutcome::Kind;
  const auto outcome = [](Kind kind) { return ScriptOutcome{.kind = kind}; };
  for (const Kind kind : {Kind::kSet, Kind::kGet, Kind::kDeleted, Kind::kExists, Kind::kExtended}) {
    EXPECT_EQ(status_of(outcome(kind)), kSuccess);
    EXPECT_EQ(reason_of(outcome(kind)), "");
  }
  EXPECT_EQ(status_of(outcome(Kind::kDoesNotExist)), kNegative);
  EXPECT_EQ(status_of(outcome(Kind::kNotSet)), kNegative);
  EXPECT_EQ(status_of(outcome(Kind::kErrored)), kUsage);
  EXPECT_EQ(status_of(outcome(Kind::kInvalidInput)), kUsage);
  EXPECT_EQ(status_of(outcome(Kind::kAborted)), kNegative);
  client::ScriptOutcome overtaken{.kind = Kind::kAborted, .can_succeed = true};
  EXPECT_EQ(status_of(overtaken), kUnavailable);
  for (const Kind kind : {Kind::kNotSet, Kind::kErrored, Kind::kInvalidInput, Kind::kAborted})
    EXPECT_NE(reason_of(outcome(kind)), "");
}

TEST(Printable, EscapesControlSequences) {
  EXPECT_EQ(text::printable("a\tb\nc"), "a\tb\nc");
  EXPECT_EQ(text::printable("\x1b[31m\r\x07\x7f"), "\\x1b[31m\\x0d\\x07\\x7f");
  EXPECT_EQ(text::printable("gr\xc3\xbc\xc3\x9f \xe2\x82\xac"), "gr\xc3\xbc\xc3\x9f \xe2\x82\xac");
  EXPECT_EQ(text::printable("\xff\xc2\x9b\xc2"), "\\xff\\xc2\\x9b\\xc2") << "C1 controls, too";
}

}  // namespace
}  // namespace kahuna::cli
