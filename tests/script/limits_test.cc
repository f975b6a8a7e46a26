// Scripts that want too much come to an end of their own, soon, and others get their turn meanwhile.
#include <pthread.h>

#include <functional>

#include "runtime/check.h"
#include "tests/runtime/sanitized.h"
#include "tests/script/cases.h"

namespace kahuna::script {
namespace {

using testing::answer;
using testing::expect;
using testing::MemoryStore;
using testing::outcome_text;
using testing::repeated;
using testing::run;

const std::string kTooManySteps = "The script takes more than 10000000 steps at line 1";
// Texts of 2^20 characters, and one more.
const std::string kLong = "let s = 'x' for i in 1..20 do let s = s + s end ";

TEST(ScriptLimits, EndLoopsThatDoNot) {
  expect({
      {"while true do end", kTooManySteps},
      {"for i in 1..100000 do for j in 1..100000 do end end", kTooManySteps},
      {"function f(n) if n > 0 then f(n - 1) f(n - 1) end end f(100)", kTooManySteps},
      {"function f(n) return f(n + 1) end return f(0)",
       "Functions call each other more than 200 deep, the last one 'f' at line 1"},
      {"function f() return [0" + repeated(",0", 5000) + ", f()] end return f()",
       "Calls of functions keep more than 100000 values, the last one 'f' at line 1"},
  });
}

// What takes longer than a step counts as several: each of these would run for minutes.
TEST(ScriptLimits, CountWorkInsideOfSteps) {
  const std::string members = [] {
    std::string all;
    for (int i = 0; i < 5000; ++i) all += (i > 0 ? ",a" : "a") + std::to_string(i) + ":1";
    return all;
  }();
  expect({
      {kLong + "while true do let n = length(s) end", kTooManySteps},
      {kLong + "let a = s + 'a' let b = s + 'b' while true do let n = a = b end", kTooManySteps},
      {kLong + "while true do let n = s + 'a' end", kTooManySteps},
      {kLong + "let t = s + 'a' while true do let n = starts_with(t, s) end", kTooManySteps},
      {kLong + "while true do let n = split(s, 'x') end",
       "An array has at most 100000 items at line 1"},
      {"let o = {" + members + "} while true do let n = o.a4999 end", kTooManySteps},
      {"while true do let o = {" + members + "} end", kTooManySteps},
      {"let a = 1..100000 while true do let n = contains(a, 0) end", kTooManySteps},
      {"let a = 1..100000 while true do let a = append(a, 1) end",
       "An array has at most 100000 items at line 1"},
      {kLong + "let a = [] for i in 1..2000 do let a = append(a, s + 'a') end",
       "The script needs more than 256 MiB of memory at line 1"},
      {kLong + "let t = s + 'a' let a = [] for i in 1..2000 do let a = append(a, t) end return "
               "contains(a, s + 'b')",
       "'contains' takes too many steps at line 1"},
      {kLong + "set a substring(s, 1) while true do let n = exists a end", kTooManySteps},
      {kLong + "set a substring(s, 1) while true do let n = get a end", kTooManySteps},
  });
}

TEST(ScriptLimits, PauseBetweenPiecesOfWork) {
  MemoryStore store;
  run(store, "let n = 0 for i in 1..100000 do let n = n + i end return n");
  EXPECT_GT(store.pauses, 300);
  store.pauses = 0;
  run(store, kLong + "for i in 1..100 do let n = length(s) end");
  EXPECT_GE(store.pauses, 100);
}

TEST(ScriptLimits, BoundMemory) {
  expect({
      {kLong + "let a = [] while true do let a = append(a, s + 'x') end",
       "The script needs more than 256 MiB of memory at line 1"},
      {"let s = 'x' while true do let s = s + s end", "A text has at most 4 MiB at line 1"},
      {"let s = 'x' while true do let s = concat(s, s) end", "A text has at most 4 MiB at line 1"},
      {kLong + "return length(replace(s, 'x', 'xxxxx'))", "A text has at most 4 MiB at line 1"},
      {kLong + "return length(join([s, s, s, s, s], ''))", "A text has at most 4 MiB at line 1"},
      {kLong + "return length(to_json([s, s, s, s, s]))",
       "The JSON of a value has at most 4 MiB at line 1"},
      // A short text that describes very much.
      {kLong + "let held = [] for i in 1..110 do let held = append(held, s + s) end "
               "let s = '[],' for i in 1..16 do let s = s + s end let a = '[' + s + '0]' let b = a "
               "+ ',' "
               "return from_json('[' + b + b + b + b + b + b + a + ']')",
       "The JSON value exceeds a script's memory limit at line 1"},
      {"let s = '0,' for i in 1..17 do let s = s + s end return from_json('[' + s + '0]')",
       "An array or object has at most 100000 items at line 1"},
  });
  // What is overwritten is not held.
  EXPECT_EQ(answer(kLong + "for i in 1..100 do set a substring(s, 1) end return 1"), "1");
}

TEST(ScriptLimits, BoundKeysAndStoredValues) {
  expect({
      {kLong + "set a s", "-"},
      {kLong + "set a s + 'x'", "A key holds at most 1 MiB at line 1"},
      {"set a [1]", "A key holds a text or a number, but no array: write to_json(…) at line 1"},
      {"set '' 1", "The key is empty at line 1"},
      {"set '" + repeated("k", 8193) + "' 1", "A key has at most 8 KiB at line 1"},
      {"set a 1 ex -1", "The time to live is negative at line 1"},
      {"extend a -1", "The time to live is negative at line 1"},
      {"set a 1 ex 9223372036854775807",
       "A key lives for 100 years at most, or for ever at line 1"},
      {"add a 9223372036854775807 add a 1", "The sum would not fit into 64 bits at line 1"},
      {"set a '01' add a 1", "The value of 'a' is not an integer of 64 bits in decimal at line 1"},
  });
}

// A frame between nodes holds 8 MiB.
TEST(ScriptLimits, BoundAnswers) {
  expect({
      {kLong + "return [s, s, s, s, s, s, s]", "A script returns at most 7 MiB at line 1"},
      {kLong + "return [[s, s, s, s, s, s, s]]", "The JSON of a value has at most 7 MiB at line 1"},
      {"for i in 1..2 do let a = 1..100000 end return count(a)", "100000"},
  });
  MemoryStore store;
  const std::string value(kValueBytesMax, 'v');
  for (const std::string key : {"b/1", "b/2", "b/3", "b/4", "b/5", "b/6", "b/7"})
    run(store, "set @k @v", {{"@k", key}, {"@v", value}});
  EXPECT_EQ(outcome_text(run(store, "get by bucket b")),
            "A script returns at most 7 MiB at line 1");
  EXPECT_EQ(outcome_text(run(store, "let all = get by bucket b return count(all)")), "7");
  EXPECT_EQ(run(store, "return 1..100000").items.size(), 100'000u);
  EXPECT_LT(answer(kLong + "throw s").size(), 70'000u);
}

// As fibers have it. Sanitizers make each call take more.
void on_small_stack(std::function<void()> work) {
  constexpr size_t kStackBytes = (size_t{256} << 10) * (kahuna::testing::kSanitized ? 8 : 1);
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, kStackBytes);
  pthread_t thread = {};
  const int error = pthread_create(
      &thread, &attributes,
      [](void* its) -> void* {
        (*static_cast<std::function<void()>*>(its))();
        return nullptr;
      },
      &work);
  CHECK_EQ(error, 0);
  pthread_join(thread, nullptr);
  pthread_attr_destroy(&attributes);
}

TEST(ScriptLimits, CompileOnTheStackOfAFiber) {
  struct Nested {
    std::string begin, open, inside, close;
  };
  const std::string operators = "1..2 || 3 && 4 = 5 < 6 + 7 * ";
  const Nested all[] = {{"return ", operators + "(", "1", ")"},
                        {"return ", operators + "[", "1", "]"},
                        {"return ", "{a: " + operators, "1", "}"},
                        {"return ", "abs(" + operators, "1", ")"},
                        {"return ", "- ", "1", ""},
                        {"return ", "not ", "true", ""},
                        {"", "if true then ", "", "end "},
                        {"", "while true do ", "", "end "},
                        {"", "for x in [] do ", "", "end "}};
  for (const Nested& each : all)
    for (const size_t levels : {250, 1500}) {
      const std::string text =
          each.begin + repeated(each.open, levels) + each.inside + repeated(each.close, levels);
      on_small_stack(
          [&] { EXPECT_EQ(compile(text).has_value(), levels == 250) << testing::shown(text); });
    }
}

TEST(ScriptLimits, LeaveLittleOnTheStack) {
  const std::string deep = repeated("[", 64) + repeated("]", 64);
  const std::string scripts[] = {
      "let x = [] for i in 1..63 do let x = [x] end return to_json(x)",
      "return to_json(from_json('" + deep + "'))",
      "let x = [] for i in 1..63 do let x = {a: x} end throw x",
      "function f(n) if n = 0 then return 0 end return 1 + f(n - 1) end return f(199)",
      "return " + repeated("(1 + ", 200) + "1" + repeated(")", 200),
  };
  const std::string answers[] = {deep, deep, "", "199", "201"};
  for (size_t i = 0; i < std::size(scripts); ++i) {
    const auto program = compile(scripts[i]);
    ASSERT_TRUE(program.has_value()) << program.error().text;
    on_small_stack([&] {
      MemoryStore store;
      Memory memory(kMemoryMax);
      Workspace workspace(store, memory);
      const std::vector<Parameter> none;
      Machine machine(**program, none, workspace, memory);
      const auto outcome = machine.run();
      if (!answers[i].empty()) EXPECT_EQ(outcome_text(*outcome), answers[i]);
    });
  }
  const std::string too_deep = "Arrays and objects nest at most 64 deep at line 1";
  expect({
      {"let x = [] while true do let x = [x] end", too_deep},
      {"let x = [] while true do let x = {a: x} end", too_deep},
      {"let x = [] while true do let x = append([], x) end", too_deep},
      {"return from_json('[" + deep + "]')", too_deep},
  });
}

// The memory of a node is shared: a script ends as overloaded when others have it.
TEST(ScriptLimits, ReportsThatTheNodeHasNoMemoryLeft) {
  const auto program = compile(kLong + "return 1");
  MemoryStore store;
  Memory all(1000);
  Memory memory(kMemoryMax, &all);
  Workspace workspace(store, memory);
  const std::vector<Parameter> none;
  const auto outcome = Machine(**program, none, workspace, memory).run();
  ASSERT_FALSE(outcome.has_value());
  EXPECT_EQ(outcome.error().code, ErrorCode::kOverloaded);
}

}  // namespace
}  // namespace kahuna::script
