// Scripts that are not understood: each error says where, and what was expected.
#include "tests/script/cases.h"

namespace kahuna::script {
namespace {

using testing::answer;
using testing::expect;
using testing::repeated;

// "LINE:COLUMN what": the errors of these begin with "Syntax error at line LINE, column COLUMN: ".
void expect_errors(std::initializer_list<testing::Case> cases) {
  for (const testing::Case& each : cases) {
    const size_t colon = each.answer.find(':'), space = each.answer.find(' ');
    EXPECT_EQ(answer(each.script), "Syntax error at line " + each.answer.substr(0, colon) +
                                       ", column " +
                                       each.answer.substr(colon + 1, space - colon - 1) + ": " +
                                       each.answer.substr(space + 1))
        << testing::shown(each.script);
  }
}

TEST(ScriptSyntax, NamesTheExpectedToken) {
  expect_errors({
      {"garbage", "1:1 expected a statement, found 'garbage'"},
      {"5", "1:1 expected a statement, found '5'"},
      {"not set", "1:1 expected a statement, found 'not'"},
      {"get a a", "1:7 expected a statement, found 'a'"},
      {"return 'it''s'", "1:12 expected a statement, found the text 's'"},
      {"let", "1:4 expected the name of a variable, found the end of the script"},
      {"let x", "1:6 expected '=', found the end of the script"},
      {"let x == 1", "1:7 expected '=', found '=='"},
      {"let x =", "1:8 expected a value, found the end of the script"},
      {"let x = *", "1:9 expected a value, found '*'"},
      {"return 1 +", "1:11 expected a value, found the end of the script"},
      {"return (1", "1:10 expected ')', found the end of the script"},
      {"return [1", "1:10 expected ',' or ']', found the end of the script"},
      {"return [1,]", "1:11 expected a value, found ']'"},
      {"return [,]", "1:9 expected a value, found ','"},
      {"return abs(1", "1:13 expected ',' or ')', found the end of the script"},
      {"return [1][0", "1:13 expected ']', found the end of the script"},
      {"return {a 1}", "1:11 expected ':', found '1'"},
      {"return {a: 1", "1:13 expected ',' or '}', found the end of the script"},
      {"return {5: 1}", "1:9 expected the name of a member, found '5'"},
      {"return {}.5", "1:11 expected the name of a member, found '5'"},
      {"return {a: 1, a: 2}", "1:15 there are two members 'a'"},
      {"if true", "1:8 expected THEN, found the end of the script"},
      {"if true { return 1 }", "1:9 expected THEN, found '{'"},
      {"while true set a 1 end", "1:12 expected DO, found 'set'"},
      {"for 1 in [] do end", "1:5 expected the name of a variable, found '1'"},
      {"for x of [] do end", "1:7 expected IN, found 'of'"},
      {"for x in []", "1:12 expected DO, found the end of the script"},
      {"get", "1:4 expected a key, found the end of the script"},
      {"set 5 1", "1:5 expected a key, found '5'"},
      {"set a", "1:6 expected a value, found the end of the script"},
      {"set a 1 ex", "1:11 expected a value, found the end of the script"},
      {"set a 1 ex 5 ex 6", "1:14 'ex' is given twice"},
      {"get by a", "1:8 expected BUCKET, found 'a'"},
      {"get by bucket", "1:14 expected the name of a bucket, found the end of the script"},
      {"scan a", "1:6 expected BY PREFIX, found 'a'"},
      {"scan by prefix", "1:15 expected a prefix, found the end of the script"},
      {"get a at -1", "1:10 expected the number of a revision, found '-'"},
      {"get a as 5", "1:10 expected OF, found '5'"},
      {"extend a", "1:9 expected a value, found the end of the script"},
      {"add 5", "1:5 expected a key, found '5'"},
      {"next 5", "1:6 expected the name of a sequence, found '5'"},
      {"require a", "1:9 expected LOCK, found 'a'"},
      {"require lock a", "1:15 expected TOKEN, found the end of the script"},
      {"require lock a token", "1:21 expected a value, found the end of the script"},
      {"function", "1:9 expected the name of the function, found the end of the script"},
      {"function f", "1:11 expected '(', found the end of the script"},
      {"function f(5) end", "1:12 expected the name of a parameter, found '5'"},
      {"function f(a", "1:13 expected ',' or ')', found the end of the script"},
      {"function f(a, a) end", "1:15 there are two parameters 'a'"},
      {"function f() end function f() end", "1:27 there are two functions 'f'"},
      {"if true then function f() end end", "1:14 a function cannot be defined inside a block"},
      {"function f() commit end", "1:14 a function cannot end the transaction"},
      {"begin (timeout) commit end", "1:15 expected '=', found ')'"},
      {"begin (timeout=) commit end", "1:16 expected a value for timeout, found ')'"},
      {"begin (timeout=-x) commit end", "1:17 expected a number, found 'x'"},
      {"begin (timeout=5,) commit end", "1:18 expected the name of an option, found ')'"},
      {"begin (timeout=5, timeout=6) commit end", "1:19 the option timeout is given twice"},
      {"break", "1:1 BREAK is outside of a loop"},
      {"while true do function f() continue end end",
       "1:15 a function cannot be defined inside a block"},
      {"function f() continue end", "1:14 CONTINUE is outside of a loop"},
      {"commit", "1:1 there is no transaction to end"},
      {"scan by prefix a set a 1",
       "1:1 SCAN BY PREFIX reads all partitions, so a script that writes cannot use it; GET BY "
       "BUCKET can be used there"},
  });
}

TEST(ScriptSyntax, NamesTheBlockThatHasNoEnd) {
  expect_errors({
      {"if true then\nfor x in [] do\nset a 1\nend",
       "4:4 expected END of the IF at line 1, found the end of the script"},
      {"if true then\nwhile true do\nset a 1\n",
       "4:1 expected END of the WHILE at line 2, found the end of the script"},
      {"begin\nset a 1 commit",
       "2:15 expected END of the BEGIN at line 1, found the end of the script"},
      {"function f()\nreturn 1",
       "2:9 expected END of the FUNCTION at line 1, found the end of the script"},
      {"if true then set a 1 end end",
       "1:26 expected a statement, found 'end'; no block is open here"},
      {"else", "1:1 expected a statement, found 'else'; no block is open here"},
  });
}

TEST(ScriptSyntax, SuggestsCorrections) {
  expect_errors({
      {"x = 5", "1:1 expected a statement, found 'x'; a variable is set with LET x = …"},
      {"if true then return 1 elseif true then return 2 end",
       "1:23 expected a statement, found 'elseif'; write ELSE IF"},
      {"return 1 = 1 and true", "1:14 expected a statement, found 'and'; write &&"},
      {"return 1 = 1 or true", "1:14 expected a statement, found 'or'; write ||"},
      {"set a = 5", "1:7 expected a value, found '='; SET takes no ="},
      {"let a = [1] let a[0] = 2",
       "1:18 expected '=', found '['; arrays and objects do not change, but a variable can have a "
       "new one"},
      {"return get a",
       "1:8 expected a value, found 'get'; a command is not a value, but LET x = GET … keeps its "
       "result"},
      {"let x = set a 1",
       "1:9 expected a value, found 'set'; a command is not a value, but LET x = GET … keeps its "
       "result"},
      {"let end = 1",
       "1:5 expected the name of a variable, found 'end'; to use a keyword as a name, quote it "
       "with `"},
      {"set end 1", "1:5 expected a key, found 'end'; a keyword is written in quotes there"},
      {"get user/1", "1:5 a name with '/' in it is written in quotes: \"user/…\""},
      {"get user-name", "1:5 a name with '-' in it is written in quotes: \"user-…\""},
      {"return ABS(1)", "1:8 there is no function 'ABS'; did you mean 'abs'?"},
      {"return nofunction(1)", "1:8 there is no function 'nofunction'"},
      {"abs(1)", "1:1 the result of 'abs' is unused"},
      {"return f(1) function f(a, b) end", "1:8 'f' takes 2 arguments, found 1"},
      {"begin commit end return 1",
       "1:18 expected the end of the script, found 'return'; BEGIN … END must be the whole script"},
      {"set a 1 begin commit end",
       "1:9 Nested transactions are not supported: BEGIN … END must be the whole script"},
      {"return 1;", "1:9 unexpected character ';'; statements need no separator"},
  });
}

TEST(ScriptSyntax, ReadsNumbersWhole) {
  expect_errors({
      {"return 1e5", "1:8 '1e5' is not a number"},
      {"return 12abc", "1:8 '12abc' is not a number"},
      {"return 0x", "1:8 '0x' is not a number"},
      {"return 0xfg", "1:8 '0xfg' is not a number"},
      {"return 9223372036854775808", "1:8 9223372036854775808 is larger than 9223372036854775807"},
      {"return 99999999999999999999",
       "1:8 99999999999999999999 is larger than 9223372036854775807"},
      {"return " + repeated("9", 400) + ".5", "1:8 " + repeated("9", 40) + "… is too large"},
  });
  expect({{"set a 5ex 100 get a", "5"}, {"return 0xFF", "255"}, {"return 007", "7"}});
}

TEST(ScriptSyntax, ReadsTexts) {
  expect({
      {R"(return "a\n\t\\\"\'\x41\u00e9\U0001F600\ud83d\ude00\/\`")", "a\n\t\\\"'Aé😀😀/`"},
      {"return 'a\"b' + \"a'b\"", "a\"ba'b"},
      {"return 'a\tb'", "a\tb"},
  });
  expect_errors({
      {"set a \"one\nset b \"two\"",
       "1:7 the text that begins here has no closing \" on its line; a line break in it is written "
       "\\n"},
      {"return 'a\\q'", "1:10 the escape '\\q' is not known; a backslash itself is written \\\\"},
      {"return 'a\\012'",
       "1:10 the escape '\\01' is not known; a backslash itself is written \\\\"},
      {"return '\\", "1:9 the escape '\\' is not known; a backslash itself is written \\\\"},
      {"return '\\x4'", "1:9 '\\x' needs 2 hexadecimal digits that name a character"},
      {"return '\\ud800'", "1:9 '\\u' needs 4 hexadecimal digits that name a character"},
      {"return '\\ud800\\u0041'", "1:9 '\\u' needs 4 hexadecimal digits that name a character"},
      {"return '\\U00110000'", "1:9 '\\U' needs 8 hexadecimal digits that name a character"},
      {"get `a", "1:5 the name that begins here has no closing ` on its line"},
  });
}

// As editors, word processors and web pages leave them.
TEST(ScriptSyntax, ReadsFilesOfAllEditors) {
  expect({
      {"\xef\xbb\xbfreturn 1", "1"},
      {"let a = 1\r\n\treturn a\r\n", "1"},
      {"# a comment\rreturn 1", "1"},
      {"return 1 # and no line end", "1"},
  });
  expect_errors({
      {"let a = 1\r\nreturn (a", "2:10 expected ')', found the end of the script"},
      {"let a = 1\rreturn (a", "2:10 expected ')', found the end of the script"},
      {"return “x”", "1:8 unexpected typographic quote “; quote texts with ' or \""},
      {"return\xc2\xa0"
       "1",
       "1:7 unexpected no-break space; type a plain one"},
      {"let größe = 1",
       "1:7 unexpected character 'ö' (U+00F6); it is allowed in texts, comments and names in `"},
      {"return 1\xe2\x80\x8b",
       "1:9 unexpected character '\xe2\x80\x8b' (U+200B); it is allowed in texts, comments and "
       "names in `"},
      {"return 'caf\xe9'", "1:12 unexpected byte 0xe9; a script is text in UTF-8"},
      {"\xff\xfer" + std::string(1, '\0') + "e",
       "1:1 unexpected byte 0xff; a script is text in UTF-8"},
      {"return 'a" + std::string(1, '\0') + "b'",
       "1:10 unexpected byte 0x00; a script is text in UTF-8"},
      {"return 'é' 'é'", "1:12 expected a statement, found the text 'é'"},
  });
}

TEST(ScriptSyntax, DistinguishesCommentsFromSubtractions) {
  expect({
      {"-- c\nreturn 1 -- d\n--3 is a comment, too", "1"},
      {"return 5 --note", "5"},
      {"return 5--3", "8"},
      {"return 5 --3", "8"},
      {"return (5)--(3)", "8"},
      {"let a = 5 let b = 3 return a--b", "8"},
      {"let a = 5\n--3\nreturn a", "5"},
      {"return --1", "1"},
      {"let a = --1 return (--a)", "1"},
      {"if true then --3\nreturn 1 end --(if)", "1"},
      {"if true then return 1 end--if", "1"},
      {"return 1 # 'not a text", "1"},
      {"return '# a -- b'", "# a -- b"},
  });
}

TEST(ScriptSyntax, RefusesEmptyAndHugeScripts) {
  expect({
      {"", "Syntax error: the script is empty"},
      {"  \n# nothing", "Syntax error: the script is empty"},
      {repeated(" ", kTextBytesMax + 1),
       "Syntax error: a script has at most 65536 bytes (64 KiB), and this one 65537"},
      {"return 1" + repeated("\n", kTextBytesMax - 8), "1"},
  });
}

TEST(ScriptSyntax, LimitsNesting) {
  const std::string deep = "brackets and blocks nest more than 256 deep";
  expect_errors({
      {"return " + repeated("(", 5000) + "1" + repeated(")", 5000), "1:263 " + deep},
      {"return " + repeated("- ", 5000) + "1", "1:516 " + deep},
      {"return " + repeated("[", 5000), "1:263 " + deep},
      {"return " + repeated("{a:", 5000), "1:773 " + deep},
      {"return " + repeated("abs(", 5000), "1:1028 " + deep},
      {repeated("if true then ", 2000), "1:3319 " + deep},
  });
  expect({
      {"return " + repeated("(", 250) + "1" + repeated(")", 250), "1"},
      {repeated("if true then ", 250) + "return 1" + repeated(" end", 250), "1"},
      // Wide is not deep.
      {"return 0" + repeated("+1", 30'000), "30000"},
      {"if false then return 1" + repeated(" else if false then return 1", 2000) + " end return 2",
       "2"},
  });
}

TEST(ScriptSyntax, KnowsBothWaysToEndAnElseIf) {
  const std::string one =
      "if @n = 1 then return 'a' else if @n = 2 then return 'b' else return 'c' end";
  for (const std::string& script : {one, one + " end"}) {
    EXPECT_EQ(answer(script, {{"@n", "1"}}), "a");
    EXPECT_EQ(answer(script, {{"@n", "2"}}), "b");
    EXPECT_EQ(answer(script, {{"@n", "3"}}), "c");
  }
  expect_errors({
      {one + " end end", "1:82 expected a statement, found 'end'; no block is open here"},
      // The error is that of the reading which comes further.
      {"if true then return 1 else if true then return 2 end\nreturn (1",
       "2:10 expected ')', found the end of the script"},
  });
}

TEST(ScriptText, FindsTheFirstKey) {
  const std::vector<Parameter> parameters = {{"@k", "given"}};
  EXPECT_EQ(first_key("let x = 1 get a set b 1", parameters), "a");
  EXPECT_EQ(first_key("eextend 'a b' 5", parameters), "a b");
  EXPECT_EQ(first_key("add @k 5", parameters), "given");
  EXPECT_EQ(first_key("get @other get b", parameters), "b");
  EXPECT_EQ(first_key("get by bucket cart", parameters), "cart/");
  EXPECT_EQ(first_key("return 1", parameters), "");
  EXPECT_EQ(first_key("get a let x = '" + repeated("x", 10'000) + "'", parameters), "a");
  EXPECT_EQ(first_key("?", parameters), "");
}

TEST(ScriptText, ListsItsKeywords) {
  const std::vector<std::string>& all = words();
  EXPECT_TRUE(std::is_sorted(all.begin(), all.end()));
  for (const std::string_view word : {"set", "eget", "while", "function", "else"})
    EXPECT_TRUE(std::binary_search(all.begin(), all.end(), word)) << word;
}

}  // namespace
}  // namespace kahuna::script
