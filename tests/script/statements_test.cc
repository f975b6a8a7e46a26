#include "tests/script/cases.h"

namespace kahuna::script {
namespace {

using testing::answer;
using testing::expect;
using testing::expect_in_turn;

TEST(ScriptStatements, SetVariables) {
  expect({
      {"let a = 1 let a = a + 1 return a", "2"},
      {"let `my name` = 5 return `my name`", "5"},
      {"let A = 1 let a = 2 return A", "1"},
      {"return a", "Undefined variable: a at line 1"},
      {"if false then let a = 1 end return a", "Undefined variable: a at line 1"},
      {"let a = 5", "5"},
      // Words that came later are no keywords.
      {"let add = 1 let next = 2 let while = 3 let token = 4 return add + next + while + token",
       "10"},
      {"let deleted = true if not deleted then return 'no' end return 'yes'", "yes"},
  });
}

TEST(ScriptStatements, Decide) {
  expect({
      {"if 1 = 1 then return 'a' else return 'b' end", "a"},
      {"if 1 = 2 then return 'a' else return 'b' end", "b"},
      {"if 1 = 2 then return 'a' end return 'c'", "c"},
      {"if true then if false then return 1 else return 2 end end", "2"},
      {"if 1 then end", "Invalid operand for IF: expected a boolean, found an integer at line 1"},
      {"if 'true' then end", "Invalid operand for IF: expected a boolean, found a text at line 1"},
  });
}

TEST(ScriptStatements, Repeat) {
  expect({
      {"let s = 0 for i in 1..10 do let s = s + i end return s", "55"},
      {"let s = 0 for i in [] do let s = 1 end return s", "0"},
      {"for i in 1..3 do let x = i end return i", "3"},
      {"for i in 5 do end", "FOR expression is not iterable at line 1"},
      {"for i in {a: 1} do end", "FOR expression is not iterable at line 1"},
      {"let i = 0 while i < 5 do let i = i + 1 end return i", "5"},
      {"while 1 do end",
       "Invalid operand for WHILE: expected a boolean, found an integer at line 1"},
      // The list is read once.
      {"let a = [1, 2] let n = 0 for i in a do let a = append(a, i) let n = n + 1 end return n",
       "2"},
  });
}

TEST(ScriptStatements, LeaveLoops) {
  expect({
      {"let s = '' for i in 1..5 do if i = 2 then continue end if i = 4 then break end let s = s + "
       "to_string(i) end return s",
       "13"},
      {"let i = 0 let s = 0 while true do let i = i + 1 if i > 9 then break end if i % 2 = 0 then "
       "continue end let s = s + i end return s",
       "25"},
      // The inner loop only, and what the outer one has on the stack stays.
      {"let s = 0 for i in 1..3 do for j in 1..3 do if j = 2 then break end let s = s + 1 end let "
       "s "
       "= s + 10 end return s",
       "33"},
      {"let s = 0 for i in 1..3 do while true do break end let s = s + i end return s", "6"},
      {"let s = 0 let n = 0 while n < 3 do let n = n + 1 for i in 1..9 do if i = n then break end "
       "let s = s + 1 end end return s",
       "3"},
      {"for i in 1..3 do for j in 1..3 do if j = 2 then return i * 10 + j end end end", "12"},
  });
}

TEST(ScriptStatements, CallFunctions) {
  expect({
      {"function twice(x) return x * 2 end return twice(4) + twice(1)", "10"},
      {"return f(3) function f(n) if n < 2 then return 1 end return n * f(n - 1) end", "6"},
      {"function f() end return f() = null", "true"},
      {"function f() return end return f() = null", "true"},
      {"function f(a, b, c) return [c, b, a] end return f(1, 2, 3)", "3\n2\n1"},
      {"function f(l) for i in l do for j in l do if i + j = 5 then return [i, j] end end end "
       "return 'none' end return f(1..4) + 1",
       "Invalid operands: an array + an integer at line 1"},
      {"function f(l) for i in l do while true do if i = 2 then return i end break end end return "
       "9 "
       "end return 1 + f([1, 2, 3]) + f([4])",
       "12"},
      {"function f(l) let n = 0 for i in l do if i = 2 then continue end if i = 4 then break end "
       "let "
       "n = n + i end return n end return f(1..9)",
       "4"},
      // Statements of their own, for what they write.
      {"function note(k) add total k return 'ignored' end note(2) note(3) get total", "5"},
      // Those of the script come first, so that later versions can have more functions.
      {"function abs(x) return 'mine' end return abs(1)", "mine"},
      {"return 5\nfunction f() end", "5"},
      {"return\nfunction f() end", ""},
  });
}

TEST(ScriptStatements, KeepTheVariablesOfFunctionsApart) {
  expect({
      {"let a = 1 function f() return a end return f()", "1"},
      {"let a = 1 function f() let a = 2 return a end return [f(), a]", "2\n1"},
      {"let a = 1 function f(a) let a = a + 1 return a end return [f(5), a]", "6\n1"},
      {"function f() let b = 1 end f() return b", "Undefined variable: b at line 1"},
      {"function f() return b end return f()", "Undefined variable: b at line 1"},
      {"function f() if false then let b = 1 end return b end return f()",
       "Undefined variable: b at line 1"},
      {"let t = 1 function f() let t = t + 1 return t end return f()",
       "Undefined variable: t (a variable that 'f' sets is its own) at line 1"},
      {"function f(n) let m = n if n > 0 then let x = f(n - 1) end return m end return f(3)", "3"},
  });
}

TEST(ScriptStatements, EndTransactions) {
  expect_in_turn({
      {"begin set a 1 commit end", "-"},
      {"get a", "1"},
      {"begin set a 2 rollback end", "Transaction aborted"},
      {"begin set a 2 end", "Transaction aborted"},
      {"begin set a 2 return 5 end", "Transaction aborted"},
      {"begin (autoCommit=true) set b 2 return 5 end", "5"},
      {"set a 2 throw 'no'", "no at line 1"},
      {"begin let x = 7 commit set a 3 end", "7"},
      {"set c 1 if true then commit end set a 3", "-"},
      {"return 5 set a 4", "5"},
      {"get a", "1"},
      {"get b", "2"},
      {"get c", "1"},
  });
}

TEST(ScriptStatements, ThrowAnything) {
  expect({
      {"throw 'a'", "a at line 1"},
      {"throw 5", "5 at line 1"},
      {"throw null", "null at line 1"},
      {"throw {a: [1]}", "{\"a\":[1]} at line 1"},
  });
}

TEST(ScriptStatements, TestTheOutcomeOfTheLastCommand) {
  expect({
      {"set a 1 nx if not set then return 'kept' end return 'new'", "new"},
      {"set a 1 set a 2 nx if not set then return 'kept' end return 'new'", "kept"},
      {"get a if not found then return 'none' end return 'some'", "none"},
      {"exists a if not found then return 'none' end return 'some'", "none"},
      {"get by bucket a if not found then return 'none' end return 'some'", "none"},
      {"set 'a/b' 1 get by bucket a if not found then return 'none' end return 'some'", "some"},
      {"delete a if not deleted then return 'none' end return 'gone'", "none"},
      {"extend a 5 if not extended then return 'none' end return 'more'", "none"},
      {"if not found then end",
       "Invalid NOT FOUND expression: no such command precedes it at line 1"},
  });
}

TEST(ScriptStatements, ReadThePast) {
  expect_in_turn({
      {"set a 1", "-"},
      {"set a 2", "-"},
      {"get a at 0", "1"},
      {"get a @ 1", "2"},
      {"get a at 2", "-"},
      {"let r = 0 let v = get a at r return v", "1"},
      {"get a as of 0",
       "AS OF 0 is not a valid snapshot timestamp: expected milliseconds since 1970 at line 1"},
      {"get a as of 'x'", "Expected an integer, found a text at line 1"},
      {"get a as of 1", "-"},
      {"get a as of current_time()", "2"},
  });
}

TEST(ScriptStatements, Sleep) {
  expect({
      {"let t = current_time() sleep 100 return current_time() - t", "100"},
      {"let t = 5 sleep t * 2 return 1", "1"},
      {"sleep -1",
       "Invalid SLEEP duration: expected an integer, 0 to 300000 milliseconds, found -1 at line 1"},
      {"sleep '5'",
       "Invalid SLEEP duration: expected an integer, 0 to 300000 milliseconds, found a text at "
       "line 1"},
      {"sleep 6000", "the script timed out"},
  });
}

TEST(ScriptStatements, TakeNumbersAndTokens) {
  expect({
      {"next orders", "1"},
      {"let a = next orders let b = next orders return a + b", "3"},
      {"require lock job token 5 set a 1 get a", "1"},
      {"require lock job token '5' return 1", "1"},
      {"require lock job token 'x' return 1", "The token of a lock is an integer at line 1"},
  });
}

TEST(ScriptOptions, AreChecked) {
  expect({
      {"begin (timeout=100) sleep 200 commit end", "the script timed out"},
      {"begin (locking=wrong) commit end",
       "Unsupported locking option: wrong at line 1: expected pessimistic or optimistic"},
      {"begin (nosuch=1) commit end",
       "Unknown BEGIN option: nosuch at line 1: expected locking, timeout, autoCommit, snapshot, "
       "decisionDurability, readValidation, priority, admissionWait or asyncRelease"},
      {"begin (timeout=-5) commit end",
       "Unsupported timeout option: -5 at line 1: expected milliseconds"},
      {"begin (snapshot=0) commit end",
       "Unsupported snapshot option: 0 at line 1: expected milliseconds since 1970"},
      {"begin (snapshot=5) set a 1 commit end",
       "A transaction that reads a snapshot writes nothing, at line 1"},
  });
  EXPECT_EQ(answer("begin (timeout=@t) sleep 200 commit end", {{"@t", "100"}}),
            "the script timed out");
}

}  // namespace
}  // namespace kahuna::script
