#include "kahuna/cli/verbs/txn_text.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <array>

#include "kahuna/text/encoding.h"

namespace kahuna::cli {
namespace {

using client::Condition;
using client::Plan;
using client::Step;
using Of = Condition::Of;
using Relation = Condition::Relation;

Plan plan_in(std::string_view text) {
  const auto plan = read_plan(text);
  EXPECT_TRUE(plan.has_value()) << text << "\n" << plan.error().text;
  return plan.value_or(Plan());
}

// One line each, to compare and to print.
std::string shown(const Condition& condition) {
  constexpr std::array kOf{"value", "version", "created", "writes", "revision", "lease"};
  constexpr std::array kRelation{"=", "!=", "<", ">"};
  return std::string(kOf.at(static_cast<size_t>(condition.of))) + "(" + condition.key + ") " +
         kRelation.at(static_cast<size_t>(condition.relation)) + " " +
         (condition.of == Of::kValue ? condition.value : std::to_string(condition.number)) + "\n";
}
std::string shown(const Step& step) {
  constexpr std::array kWhat{"get", "put", "del"};
  return std::string(kWhat.at(static_cast<size_t>(step.what))) + "(" + step.key + ")" +
         (step.what == Step::What::kPut ? " " + step.value : "") +
         (step.ttl ? " for " + std::to_string(step.ttl->millis()) + "ms" : "") + "\n";
}
std::string shown(const Plan& plan) {
  std::string text;
  for (const Condition& each : plan.conditions) text += shown(each);
  text += "then\n";
  for (const Step& each : plan.then) text += shown(each);
  text += "else\n";
  for (const Step& each : plan.otherwise) text += shown(each);
  return text;
}

// --- as etcdctl reads it ---

TEST(TxnText, HasConditionsStepsAndOtherSteps) {
  EXPECT_EQ(shown(plan_in("mod(\"job\") > \"0\"\n"
                          "\n"
                          "put job \"taken over\"\n"
                          "\n"
                          "put job \"begun\"\n"
                          "put log \"it is new\"\n"
                          "\n")),
            "version(job) > 0\n"
            "then\n"
            "put(job) taken over\n"
            "else\n"
            "put(job) begun\n"
            "put(log) it is new\n");
}

TEST(TxnText, MayHaveNoConditionsAndNoOtherSteps) {
  EXPECT_EQ(shown(plan_in("\nget a")), "then\nget(a)\nelse\n");
  EXPECT_EQ(shown(plan_in("value(a) = 1\n\n\nget a")), "value(a) = 1\nthen\nelse\nget(a)\n");
}

// What its interactive mode prints may stand there.
TEST(TxnText, LinesWithAHashAreRemarks) {
  EXPECT_EQ(shown(plan_in("# compares:\n"
                          "value(\"user\") = \"bad\"\n"
                          "\n"
                          "# success requests (get, put, del):\n"
                          "del user\n"
                          "  # no empty line\n"
                          "get user\n")),
            "value(user) = bad\nthen\ndel(user)\nget(user)\nelse\n");
}

TEST(TxnText, ConditionsHaveTheirLongAndTheirShortNames) {
  EXPECT_EQ(shown(plan_in("value(\"k\") = \"v\"\nval(\"k\") != \"v\"\n"
                          "mod(\"k\") < \"5\"\nm(\"k\") > \"5\"\n"
                          "create(\"k\") = \"0\"\nc(\"k\") == 0\n"
                          "version(\"k\") = \"3\"\nver(\"k\")=3\n"
                          "revision(\"k\") = -1\nrev( k ) = 7\n"
                          "lease(\"k\") = \"1a\"\n"
                          "\nget k")),
            "value(k) = v\nvalue(k) != v\n"
            "version(k) < 5\nversion(k) > 5\n"
            "created(k) = 0\ncreated(k) = 0\n"
            "writes(k) = 3\nwrites(k) = 3\n"
            "revision(k) = -1\nrevision(k) = 7\n"
            "lease(k) = 26\n"
            "then\nget(k)\nelse\n");
}

TEST(TxnText, StepsHaveTheirNamesInOtherVerbsAsWell) {
  EXPECT_EQ(shown(plan_in("\nput a 1\nset b 2\ndel c\ndelete d\nget e\nput f 3 --ttl 30s")),
            "then\nput(a) 1\nput(b) 2\ndel(c)\ndel(d)\nget(e)\nput(f) 3 for 30000ms\nelse\n");
}

// --- words ---

std::string value_in(const std::string& word) {
  const Plan plan = plan_in("\nput k " + word);
  return plan.then.size() == 1 ? plan.then[0].value : "(none)";
}

TEST(TxnText, QuotesHoldBlanksAndEscapes) {
  EXPECT_EQ(value_in(R"("two words")"), "two words");
  EXPECT_EQ(value_in(R"("")"), "");
  EXPECT_EQ(value_in(R"("a \"quote\", a \\ and\na line")"), "a \"quote\", a \\ and\na line");
  EXPECT_EQ(value_in(R"("\t\r\x41\xff")"), "\t\rA\xff");
  EXPECT_EQ(value_in(R"("\0")"), std::string(1, '\0'));
  EXPECT_EQ(value_in(R"('as "it" is: \n')"), R"(as "it" is: \n)");
  EXPECT_EQ(value_in("`it's`"), "it's");
  EXPECT_EQ(value_in(R"(one\ word)"), "one word");
  EXPECT_EQ(value_in(R"(a"b c"'d')"), "ab cd") << "as in a shell";
  EXPECT_EQ(value_in("#1"), "#1");
  EXPECT_EQ(value_in("\"\xe2\x80\x9cquoted\xe2\x80\x9d\""), "\xe2\x80\x9cquoted\xe2\x80\x9d")
      << "inside of quotes any character may stand";
}

TEST(TxnText, KeysOfConditionsMayHaveBracketsInQuotes) {
  EXPECT_EQ(shown(plan_in("value(\"f(x)\") = \"(\"\n\nget \"f(x)\"").conditions[0]),
            "value(f(x)) = (\n");
}

RC_GTEST_PROP(TxnTextProperty, ReadsBackWhatWasQuoted,
              (const std::string& key, std::string value)) {
  value += static_cast<char>(*rc::gen::inRange(0, 256));
  const auto quoted = [](const std::string& text) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    std::string all = "\"";
    for (const char c : text) {
      const auto byte = static_cast<uint8_t>(c);
      if (c == '"' || c == '\\') all += '\\';
      if (byte >= ' ' && byte < 0x7f)
        all += c;
      else
        all += {'\\', 'x', kDigits[byte / 16], kDigits[byte % 16]};
    }
    return all + "\"";
  };
  const auto plan = read_plan("\nput " + quoted("k" + key) + " " + quoted(value));
  RC_ASSERT(plan.has_value());
  RC_ASSERT(plan->then[0].key == "k" + key);
  RC_ASSERT(plan->then[0].value == value);
}

// --- files of any system ---

TEST(TxnText, IsTheSameFromAnyEditor) {
  const std::string text = "mod(\"a\") = \"0\"\n\nput a \"1 2\"\n\nget a\n";
  std::string windows, utf16 = "\xff\xfe";
  for (const char c : text) {
    if (c == '\n') windows += '\r';
    windows += c;
    utf16 += {c, '\0'};
  }
  const std::string expected = shown(plan_in(text));
  for (const std::string& bytes :
       {windows, "\xef\xbb\xbf" + windows, "\xef\xbb\xbf" + text, utf16}) {
    const auto decoded = text::decode_text(bytes);
    ASSERT_TRUE(decoded.has_value()) << decoded.error().text;
    EXPECT_EQ(shown(plan_in(*decoded)), expected);
  }
  EXPECT_EQ(shown(plan_in(windows)), expected);
}

TEST(TxnText, LinesWithBlanksAloneAreEmpty) {
  EXPECT_EQ(shown(plan_in("mod(a) = 0  \n \t\n\tput a 1 \n  \nget a")),
            shown(plan_in("mod(a) = 0\n\nput a 1\n\nget a")));
}

// --- what is wrong, where, and what to write instead ---

TEST(TxnText, ErrorsNameTheLineAndTheFix) {
  struct Wrong {
    std::string_view text;
    int line;
    std::string_view said;
  };
  const std::vector<Wrong> all{
      {"mod(\"a\") = \"x\"", 1, "'x' is no whole number"},
      {"mod(\"a\") = \"1.5\"", 1, "'1.5' is no whole number"},
      {"mod(\"a\") = \"99999999999999999999\"", 1, "is no whole number"},
      {"lease(\"a\") = \"xyz\"", 1, "hexadecimal"},
      {"mod(\"a\") = \"0\"\nsize(\"a\") = \"0\"", 2, "value, mod, create, ver, revision or lease"},
      {"mod \"a\" = 0", 1, "write a condition as mod(\"KEY\") = \"0\""},
      {"mod(\"\") = 0", 1, "write a condition as"},
      {"mod(\"a\" = 0", 1, "write a condition as"},
      {"mod(\"a\") =", 1, "write a condition as"},
      {"mod(\"a\")", 1, "=, !=, < or >"},
      {"mod(\"a\") ~ \"0\"", 1, "=, !=, < or >"},
      {"value(\"a\") = two words", 1, "in quotes"},
      {"put a 1", 1, "steps come after an empty line"},
      {"\nput a", 2, "write put KEY VALUE"},
      {"\nput a two words", 2, "blanks need quotes"},
      {"\nput a 1 --ttl soon", 2, "--ttl"},
      {"\nget", 2, "write get KEY"},
      {"\ndel a b", 2, "write del KEY"},
      {"\nget a\nfetch a", 3, "it is get, put or del"},
      {"\nmod(\"a\") = \"0\"", 2, "it is get, put or del"},
      {"\nput a \"1", 2, "a \" is not closed"},
      {"\nput a '1", 2, "a ' is not closed"},
      {"\nput a 1\\", 2, "nothing follows the last \\"},
      {"\nput a \"\\xg1\"", 2, "two hexadecimal digits"},
      {"\nput a \xe2\x80\x9c"
       "1\xe2\x80\x9d",
       2, "typographic quotes"},
      {"# one\n\nput a 1\n\nput a 2\n\nput a 3", 7, "three parts"}};
  for (const Wrong& wrong : all) {
    const auto plan = read_plan(wrong.text);
    ASSERT_FALSE(plan.has_value()) << wrong.text;
    EXPECT_EQ(plan.error().code, ErrorCode::kInvalid);
    EXPECT_TRUE(plan.error().text.starts_with("line " + std::to_string(wrong.line) + ": "))
        << wrong.text << "\n"
        << plan.error().text;
    EXPECT_NE(plan.error().text.find(wrong.said), std::string::npos) << wrong.text << "\n"
                                                                     << plan.error().text;
  }
}

TEST(TxnText, ATransactionWithoutStepsExplainsTheFormat) {
  for (const char* text : {"", "\n\n\n", "# nothing\n", "mod(\"a\") = \"0\"\n"}) {
    const auto plan = read_plan(text);
    ASSERT_FALSE(plan.has_value()) << text;
    EXPECT_NE(plan.error().text.find("an empty line follows the conditions"), std::string::npos)
        << plan.error().text;
  }
}

}  // namespace
}  // namespace kahuna::cli
