#include "tests/script/cases.h"

namespace kahuna::script {
namespace {

using testing::answer;
using testing::expect;

TEST(ScriptExpressions, KnowPrecedence) {
  expect({
      {"return 1 + 2 * 3", "7"},
      {"return (1 + 2) * 3", "9"},
      {"return 10 - 3 - 2", "5"},
      {"return 100 / 10 / 5", "2"},
      {"return 7 % 4 * 2", "6"},
      {"return 1 + 1 = 2 && 3 > 2", "true"},
      {"return 1 < 2 = true", "true"},
      {"return true || false && false", "true"},
      {"return not false && false", "false"},
      {"return !(1 = 2)", "true"},
      {"return -2 * -3", "6"},
      {"return - - 5", "5"},
      {"return 1..1 + 2", "1\n2\n3"},
      {"return -(1 + 2)", "-3"},
      {"return [1, 2][0] + 1", "2"},
      {"return -[5][0]", "-5"},
  });
}

TEST(ScriptExpressions, WrapIntegersAround) {
  expect({
      {"return 9223372036854775807 + 1", "-9223372036854775808"},
      {"return -9223372036854775808 - 1", "9223372036854775807"},
      {"return 9223372036854775807 * 2", "-2"},
      {"return -9223372036854775808 / -1", "-9223372036854775808"},
      {"return -9223372036854775808 % -1", "0"},
      {"return -(-9223372036854775808)", "-9223372036854775808"},
      {"return -7 / 2", "-3"},
      {"return -7 % 2", "-1"},
      {"return 7 % -2", "1"},
      {"return 1 / 0", "Division by zero at line 1"},
      {"return 1 % 0", "Division by zero at line 1"},
      {"return 1.5 % 0.0", "Division by zero at line 1"},
  });
}

TEST(ScriptExpressions, MixNumbers) {
  expect({
      {"return 7 / 2", "3"},
      {"return 7.0 / 2", "3.5"},
      {"return 7.5 % 2", "1.5"},
      {"return 0.1 + 0.2", "0.30000000000000004"},
      {"return 1.0", "1"},
      {"return 100000000000000.0 * 10", "1E+15"},
      {"return 0.000001", "1E-06"},
      {"return 1 = 1.0", "true"},
      {"return 9007199254740993 = 9007199254740992.0", "false"},
      {"return 9223372036854775807 < 9223372036854775808.0", "true"},
      {"return -0.0", "-0"},
      {"return -0.0 = 0", "true"},
  });
}

TEST(ScriptExpressions, TakeTextsAsNumbersOnlyBesideNumbers) {
  const std::string hint = "; to join them, write to_string(…) around the number at line 1";
  expect({
      {"return '5' + 1", "6"},
      {"return '5.5' + 1", "6.5"},
      {"return 1 - '2'", "-1"},
      {"return '5' + '6'", "56"},
      {"return '10' > 9", "true"},
      {"return ' 7 ' = 7", "true"},
      {"return '+5' + 1", "6"},
      {"return '1e3' + 0", "1000"},
      {"return '.5' + 0", "0.5"},
      {"return '+-5' + 1", "Invalid operands: a text + an integer" + hint},
      {"return '' + 1", "Invalid operands: a text + an integer" + hint},
      {"return 'inf' + 1", "Invalid operands: a text + an integer" + hint},
      {"return '5 apples' + 1", "Invalid operands: a text + an integer" + hint},
      {"return '6' - '5'", "Invalid operands: a text - a text at line 1"},
      {"return 'a' < 'b'", "Invalid operands: a text < a text at line 1"},
      {"return -'5'", "-5"},
      {"return -'a'", "Invalid operand for -: expected a number, found a text at line 1"},
  });
}

TEST(ScriptExpressions, CompareOnlyCompatibleTypes) {
  expect({
      {"return null = null", "true"},
      {"return null = 0", "false"},
      {"return [1] != null", "true"},
      {"return 'a' = 'a'", "true"},
      {"return 'a' = 1", "false"},
      {"return true <> false", "true"},
      {"return true = 1", "Invalid operands: a boolean == an integer at line 1"},
      {"return [1] = [1]", "Invalid operands: an array == an array at line 1"},
      {"return null < 1", "Invalid operands: null < an integer at line 1"},
      {"return pow(-1, 0.5) = pow(-1, 0.5)", "false"},
      {"return pow(-1, 0.5) <= 1", "false"},
  });
}

TEST(ScriptExpressions, ShortCircuit) {
  expect({
      {"return false && 1 / 0 = 1", "false"},
      {"return true || 1 / 0 = 1", "true"},
      {"return true && 1",
       "Invalid operand for &&: expected a boolean, found an integer at line 1"},
      {"return null || true", "Invalid operand for ||: expected a boolean, found null at line 1"},
      {"return !1", "Invalid operand for !: expected a boolean, found an integer at line 1"},
      {"return not 'a'", "Invalid operand for !: expected a boolean, found a text at line 1"},
  });
}

TEST(ScriptExpressions, MakeRanges) {
  expect({
      {"return 5..7", "5\n6\n7"},
      {"return 3..3", "3"},
      {"return count(7..5)", "0"},
      {"return -1..1", "-1\n0\n1"},
      {"return count(1..100000)", "100000"},
      {"return 1..100001", "Range of 100001 elements exceeds the limit of 100000 at line 1"},
      {"return 9223372036854775806..9223372036854775807",
       "9223372036854775806\n9223372036854775807"},
      {"return -9223372036854775808..9223372036854775807",
       "Range of very many elements exceeds the limit of 100000 at line 1"},
      {"return 1..2.5", "Invalid operands: an integer .. a decimal number at line 1"},
  });
}

TEST(ScriptExpressions, ReachIntoLists) {
  expect({
      {"let o = {a: 1, 'b c': [2, {d: 3}], end: 4} return o.a + o['b c'][1].d + o.end", "8"},
      {"return {a: 1}.b", ""},
      {"return {a: 1}.b = null", "true"},
      {"return [1, 'a', null, [2], {b: 3}]", "1\na\n\n[2]\n{\"b\":3}"},
      {"return []", ""},
      {"return [1][1]", "Index must be between 0 and 1 (not included). Found: 1 at line 1"},
      {"return [1][-1]", "Index must be between 0 and 1 (not included). Found: -1 at line 1"},
      {"return [1]['0']", "Index must be between 0 and 1 (not included). Found: a text at line 1"},
      {"return 'abc'[0]", "Expected an array before [ ], found a text at line 1"},
      {"return null.a", "Expected an object before .a, found null at line 1"},
  });
}

TEST(ScriptExpressions, SayInWhichLineTheyFail) {
  expect({
      {"let a = 1\nlet b = a +\n  null", "Invalid operands: an integer + null at line 2"},
      {"if\n1 then end", "Invalid operand for IF: expected a boolean, found an integer at line 1"},
      {"\nthrow concat('a',\n'b')", "ab at line 2"},
      {"return 1 +\nabs(\n'x')", "Cannot use 'abs' on a text at line 2"},
  });
}

TEST(ScriptExpressions, ReadParameters) {
  EXPECT_EQ(answer("return @v + 1", {{"@v", "42"}}), "43");
  EXPECT_EQ(answer("return @v + @v", {{"@v", "42"}}), "4242");
  EXPECT_EQ(answer("return is_string(@v)", {{"@v", "42"}}), "true");
  EXPECT_EQ(answer("return 1\n+ @v", {{"v", "42"}}), "Undefined parameter: @v at line 2");
}

}  // namespace
}  // namespace kahuna::script
