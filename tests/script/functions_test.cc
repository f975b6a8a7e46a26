#include <set>

#include "tests/script/cases.h"

namespace kahuna::script {
namespace {

using testing::answer;
using testing::run;

const std::vector<testing::Case> kCases = {
    {"return abs(-5)", "5"},
    {"return abs(-5.5)", "5.5"},
    {"return abs(-9223372036854775808)", "-9223372036854775808"},
    {"return append([1], [2])", "1\n[2]"},
    {"return with({a: 1, b: 2}, 'a', [3])", R"({"a":[3],"b":2})"},
    {"return with({a: 1}, 'b', null)", R"({"a":1,"b":null})"},
    {"return without(without({a: 1, b: 2}, 'a'), 'c')", R"({"b":2})"},
    {"return without([1], 'a')", "Cannot use 'without' on an array and a text at line 1"},
    {"return ceil(1.1)", "2"},
    {"return ceil(-1.1)", "-1"},
    {"return concat('a', 'b')", "ab"},
    {"return concat('a', 1)", "Cannot use 'concat' on a text and an integer at line 1"},
    {"return concat('a')", "Invalid number of arguments for 'concat' function at line 1"},
    {"return contains('abc', 'bc')", "true"},
    {"return contains('abc', 'cb')", "false"},
    {"return contains('abc', '')", "true"},
    {"return contains([1, '2', null], 2)", "true"},
    {"return contains([1, [2]], 2)", "false"},
    {"return contains({a: 1}, 'a')", "true"},
    {"return contains({a: 1}, 'b')", "false"},
    {"return count([1, 2]) + count({a: 1})", "3"},
    {"return count('ab')", "Cannot use 'count' on a text at line 1"},
    {"return current_time()", "1700000000000"},
    {"return ends_with('abc', 'bc')", "true"},
    {"return ends_with('abc', 'ab')", "false"},
    {"let a = 1 return expires(a)", "0"},
    {"set a 1 ex 500 let a = get a return expires(a) - current_time()", "500"},
    {"return floor(-1.1)", "-2"},
    {"return from_json('{\"a\": [1, 2.5, \"x\", null, true]}').a", "1\n2.5\nx\n\ntrue"},
    {"return from_json('{\"a\": 1, \"b\": 2, \"a\": 3}')", "{\"a\":3,\"b\":2}"},
    {"return from_json('[0.1, 18446744073709551615, -0, 1e-400]')",
     "0.1\n1.8446744073709552E+19\n0\n0"},
    {"return from_json('\"\\\\ud83d\\\\ude00\"')", "😀"},
    {"return from_json('[1, 2')", "The text is not JSON: incomplete JSON after 5 bytes at line 1"},
    {"return from_json('[1] 2')",
     "The text is not JSON: something follows its value after 4 bytes at line 1"},
    {"return from_json('')", "The text is not JSON: incomplete JSON after 0 bytes at line 1"},
    {"return from_json('1e999')",
     "The text is not JSON: exponent overflow after 5 bytes at line 1"},
    {"return hlc()", "1700000000000"},
    {"return hlc_counter()", "0"},
    {"return index_of('abcabc', 'ca')", "2"},
    {"return index_of('é😀x', 'x')", "3"},
    {"return index_of('abc', 'd')", "-1"},
    {"return is_array([]) && !is_array({})", "true"},
    {"return is_bool(true) && is_boolean(false) && !is_bool(0)", "true"},
    {"return is_float(1.0) && is_double(1.5) && !is_float(1)", "true"},
    {"return is_int(1) && is_integer(1) && is_long(1) && !is_int('1')", "true"},
    {"return is_null(null) && !is_null('')", "true"},
    {"return is_object({}) && !is_object([])", "true"},
    {"return is_str('') && is_string('a') && !is_str(1)", "true"},
    {"return join([1, 'a', null, true, 1.5], ', ')", "1, a, , true, 1.5"},
    {"return join([], ',')", ""},
    {"return join([[1]], ',')", "'join' takes an array of texts and numbers at line 1"},
    {"return keys({b: 1, a: 2})", "b\na"},
    {"return len('héé') + length('😀')", "5"},
    {"return lower('ABC ÀÉ ЯШ 日本')", "abc àé яш 日本"},
    {"return max(1, 2.5)", "2.5"},
    {"return max(9223372036854775807, 1)", "9223372036854775807"},
    {"return min(1, 2)", "1"},
    {"return nearly_equals(1, 1.0001, 0.001)", "true"},
    {"return nearly_equals(1, 1.1, 0.001)", "false"},
    {"return pow(2, 10)", "1024"},
    {"return replace('aaa', 'a', 'bb')", "bbbbbb"},
    {"return replace('aaa', 'aa', '')", "a"},
    {"return replace('a', '', 'b')",
     "The text that 'replace' looks for must not be empty at line 1"},
    {"return rev(1)", "-1"},
    {"set a 1 set a 2 let a = get a return revision(a)", "0"},
    {"return [round(2.5, 0), round(3.5, 0), round(3.14159, 2), round(-2.5, 0)]", "2\n4\n3.14\n-2"},
    {"return round(1, 16)", "'round' keeps 0 to 15 digits. Found: 16 at line 1"},
    {"return split('a,b,,', ',')", "a\nb\n\n"},
    {"return split('abc', ', ')", "abc"},
    {"return split('abc', '')", "Separator for 'split' function must not be empty at line 1"},
    {"return starts_with('abc', 'ab')", "true"},
    {"return substring('abcdef', 1, 3)", "bcd"},
    {"return substring('abcdef', 4)", "ef"},
    {"return substring('é😀x', 1, 2)", "😀"},
    {"return substring('abc', 3)", ""},
    {"return substring('abc', 4)", "Start index must be between 0 and 3. Found: 4 at line 1"},
    {"return substring('abc', 1, 3)", "Length must be between 0 and 2. Found: 3 at line 1"},
    {"return substring('abc', 1, 9223372036854775807)",
     "Length must be between 0 and 2. Found: 9223372036854775807 at line 1"},
    {"return to_bool('TRUE') && to_boolean(2) && !to_bool('yes') && !to_bool(0)", "true"},
    {"return to_double('1.5') + to_float(1)", "2.5"},
    {"return [to_int('42'), to_integer(3.9), to_long(true), to_number('')]", "42\n3\n1\n0"},
    {"return to_int('x')", "Cannot cast text 'x' to an integer at line 1"},
    {"return to_int(null)", "Cannot cast null to an integer at line 1"},
    {"return to_int(1e0)", "Syntax error at line 1, column 15: '1e0' is not a number"},
    {"return to_int(9223372036854775808.0)",
     "Cannot cast 9.223372036854776E+18 to an integer: it is too large at line 1"},
    {"return to_int(pow(-1, 0.5))", "Cannot cast NaN to an integer: it is too large at line 1"},
    {"return to_json({a: 1.5, b: [null, true, 'x\\n\"'], c: {}})",
     "{\"a\":1.5,\"b\":[null,true,\"x\\n\\\"\"],\"c\":{}}"},
    {"return to_json(null)", "Cannot use 'to_json' on null at line 1"},
    {"return to_json(pow(-1, 0.5))", "NaN has no JSON at line 1"},
    {"return to_str(5) + to_string(1.5) + to_str(true) + to_str(null)", "51.5true"},
    {"return to_string([])", "Cannot use 'to_string' on an array at line 1"},
    {"return '[' + trim('  a b\\n\\t') + ']'", "[a b]"},
    {"return upper('abc àé яш ß')", "ABC ÀÉ ЯШ ß"},
};

TEST(ScriptFunctions, Answer) {
  for (const testing::Case& each : kCases)
    EXPECT_EQ(answer(each.script), each.answer) << each.script;
}

TEST(ScriptFunctions, AreAllTriedHere) {
  for (const Function& function : functions()) {
    const std::string call = std::string(function.name) + "(";
    EXPECT_TRUE(std::any_of(kCases.begin(), kCases.end(), [&](const testing::Case& each) {
      const size_t at = each.script.find(call);
      return at != std::string::npos && !std::isalpha(each.script[at - 1]) &&
             each.script[at - 1] != '_';
    })) << function.name;
    EXPECT_TRUE(function.help.starts_with("(")) << function.name;
  }
}

// Whatever they are given: a value or an error, and nothing else.
TEST(ScriptFunctions, TakeAnyArguments) {
  const std::string values[] = {"null",
                                "true",
                                "0",
                                "-9223372036854775808",
                                "9223372036854775807",
                                "1.5",
                                "pow(-1, 0.5)",
                                "pow(10, 400)",
                                "''",
                                "'a,b'",
                                "@bytes",
                                "[]",
                                "[1, 'a', [2]]",
                                "{}",
                                "{a: 1}"};
  size_t answered = 0;
  for (const Function& function : functions())
    for (size_t count = function.least; count <= function.most; ++count)
      for (size_t a = 0; a < std::size(values); ++a)
        for (size_t b = 0; b < (count > 1 ? std::size(values) : 1); ++b) {
          std::string script = "return " + std::string(function.name) + "(";
          for (size_t i = 0; i < count; ++i)
            script += (i > 0 ? ", " : "") + (i == 0 ? values[a] : i == 1 ? values[b] : values[2]);
          testing::MemoryStore store;
          const Outcome outcome = run(store, script + ")", {{"@bytes", "\x80\xff,\xc3"}});
          const bool ok = outcome.kind == Kind::kGet;
          answered += ok ? 1 : 0;
          EXPECT_TRUE(ok || outcome.reason.ends_with(" at line 1")) << script << outcome.reason;
        }
  EXPECT_GT(answered, 500u);
}

TEST(ScriptFunctions, ReadJsonThatTheyHaveWritten) {
  const std::string value =
      "{a: [1, -2.5, 'x\\u0001\\u00e9\\\\\\n', null, true, {}, []], b: {c: 0.1}}";
  EXPECT_EQ(answer("return to_json(from_json(to_json(" + value + "))) = to_json(" + value + ")"),
            "true");
  EXPECT_EQ(answer("return to_json(@bytes)", {{"@bytes", "\xff"}}),
            "A text that is not UTF-8 has no JSON at line 1");
}

}  // namespace
}  // namespace kahuna::script
