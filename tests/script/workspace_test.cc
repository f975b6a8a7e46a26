// What a script sees of its own writes, and what is left to write at its end.
#include "tests/script/cases.h"

namespace kahuna::script {
namespace {

using testing::expect_in_turn;
using testing::MemoryStore;
using testing::run;

// "a=1 b" : put, "a~1": replaced, "a+500": extended, "a-": deleted; a time to live stands behind @.
std::string writes_of(MemoryStore& store, std::string_view text) {
  const auto program = compile(text);
  EXPECT_TRUE(program.has_value()) << text;
  Memory memory(kMemoryMax);
  std::string all;
  {
    Workspace workspace(store, memory);
    const std::vector<Parameter> none;
    EXPECT_TRUE(Machine(**program, none, workspace, memory).run().has_value());
    for (const Workspace::Write& write : workspace.writes()) {
      using What = Workspace::Write::What;
      all += (all.empty() ? "" : " ") + std::string(write.ephemeral ? "*" : "") + write.key;
      switch (write.what) {
        case What::kPut: all += "=" + write.value; break;
        case What::kReplace: all += "~" + write.value; break;
        case What::kExtend: all += "+" + std::to_string(write.ttl_ms); continue;
        case What::kDelete: all += "-"; continue;
      }
      if (write.ttl_ms != 0) all += "@" + std::to_string(write.ttl_ms);
    }
  }
  EXPECT_EQ(memory.used(), 0u) << text;
  return all;
}

TEST(ScriptWorkspace, WritesComputedKeys) {
  MemoryStore store;
  run(store, "set 'b/1' 5 set 'b/2' 6");
  const testing::Case cases[] = {
      {"set ('a' + 'b') 1", "ab=1"},
      {"let k = 7 set (k) k ex 500", "7=7@500"},
      {"let k = 'b/1' let n = add (k) 1 add (k + '0') n", "b/1~6 b/10=6"},
      {"let k = 'b/1' let v = get (k) extend (k) to_int(v)", "b/1+5"},
      {"set 'b/3' 1 let all = get keys by bucket ('b' + '/') for k in all do delete (k) end",
       "b/1- b/2-"},
      {"set keys 1 let v = get keys set key (v)", "key=1 keys=1"},
      {"function add(n) set sum n + 1 end add (1)", "sum=2"}};
  for (const auto& each : cases)
    EXPECT_EQ(writes_of(store, each.script), each.answer) << each.script;
}

TEST(ScriptWorkspace, RefusesKeysThatCannotBeComputed) {
  testing::expect(
      {{"get (null)", "A computed key is a text or an integer, found null at line 1"},
       {"set ('') 1", "The key is empty at line 1"},
       {"let id = 1 set ('order/' + id) 1",
        "Invalid operands: a text + an integer; to join them, write to_string(…) around the number "
        "at line 1"}});
}

TEST(ScriptWorkspace, ComputesEphemeralKeys) {
  testing::expect_in_turn({{"eadd ('rate/' + 'ada') 2", "2"},
                           {"let n = eget ('rate/' + 'ada') return n", "2"},
                           {"let n = get 'rate/ada' return is_null(n)", "true"}});
}

TEST(ScriptWorkspace, GivesATimeToLiveToANewCounterAndExtendsItByARead) {
  const std::string left = " let v = get n return expires(v) - current_time()";
  testing::expect_in_turn({{"add n 1 ex 500" + left, "500"},
                           {"add n 1 ex 9000" + left, "500"},
                           {"let v = get n ex 700 return v", "2"},
                           {left, "700"},
                           {"let v = get absent ex 700 return is_null(v)", "true"},
                           {"get n ex -1", "The time to live is negative at line 1"}});
}

TEST(ScriptWorkspace, ReadsTheFirstKeysOfABucket) {
  testing::expect_in_turn({{"set 'b/1' 1 set 'b/2' 2 set 'b/3' 3 return 0", "0"},
                           {"get by bucket b limit 2", "1\n2"},
                           {"get keys by bucket b limit '1'", "b/1"},
                           {"delete 'b/1' set 'b/0' 0 get by bucket b limit 2", "0\n2"},
                           {"get by bucket b limit 0", "A LIMIT is 1 or more at line 1"}});
}

TEST(ScriptWorkspace, ReportsTheThrownValue) {
  testing::MemoryStore store;
  EXPECT_EQ(testing::run(store, "throw 'sold out'").thrown, "sold out");
  EXPECT_EQ(testing::run(store, "throw {left: 0}").thrown, R"({"left":0})");
  EXPECT_EQ(testing::run(store, "return 1 / 0").thrown, std::nullopt);
}

TEST(ScriptWorkspace, AdvisesOnJoinedNumbersAndUnsetVariables) {
  const auto advice = [](std::string_view text) { return advice_on(*compile(text).value()); };
  EXPECT_TRUE(advice("let a = get a set a a + @n").starts_with("Line 1 joins a and @n,"));
  EXPECT_TRUE(advice("let total = 1\nreturn totl").starts_with("Line 2 uses the variable 'totl'"));
  EXPECT_EQ(advice("let a = get a set a to_int(a) + @n"), "");
  EXPECT_EQ(advice("let a = 1 for i in 1..2 do set ('k/' + @u) a + i + @n end"), "");
}

TEST(ScriptWorkspace, WarnsOfAVariableInThePlaceOfAKey) {
  const auto warns = [](std::string_view text) { return !compile(text).value()->warning.empty(); };
  for (const char* text : {"let k = 'a' set k 'x'", "for k in ['a'] do delete k end",
                           "function f(k) get k end f('a')"})
    EXPECT_TRUE(warns(text)) << text;
  for (const char* text : {"let k = get k set k 1", "let k = 1 set 'k' k set `k` k set (k) k"})
    EXPECT_FALSE(warns(text)) << text;
}

TEST(ScriptWorkspace, WritesEachKeyOnce) {
  MemoryStore store;
  run(store, "set old 1 ex 1000");
  const testing::Case cases[] = {
      {"get old", ""},
      {"set old 2", "old=2"},
      {"set old 2 ex 500", "old=2@500"},
      {"set old 2 set old 3", "old=3"},
      {"set old 2 ex 500 set old 3", "old=3"},
      {"add old 5", "old~6"},
      {"add old 5 add old 1", "old~7"},
      {"set old 2 add old 5", "old=7"},
      {"set old 2 ex 500 add old 5", "old=7@500"},
      {"extend old 500", "old+500"},
      {"extend old 0", "old+0"},
      {"extend old 500 add old 5", "old=6@500"},
      {"add old 5 extend old 500", "old=6@500"},
      {"set old 2 extend old 500", "old=2@500"},
      {"extend old 500 set old 2", "old=2"},
      {"delete old", "old-"},
      {"delete old delete old", "old-"},
      {"set old 2 delete old", "old-"},
      {"delete old set old 2", "old=2"},
      {"delete old add old 5", "old=5"},
      {"delete old extend old 500", "old-"},
      {"delete old add old 5 extend old 500", "old=5@500"},
      {"extend old 500 delete old", "old-"},
      {"set new 2", "new=2"},
      {"add new 5", "new=5"},
      {"extend new 500", ""},
      {"delete new", ""},
      {"set new 2 delete new", ""},
      {"add new 5 delete new", ""},
      {"set new 2 delete new add new 5", "new=5"},
      {"set new 2 extend new 500", "new=2@500"},
      {"set old 2 nx", ""},
      {"set new 2 xx", ""},
      {"set old 2 cmp 1", "old=2"},
      {"set old 2 cmp 2", ""},
      {"set old 2 cmprev 0", "old=2"},
      {"set old 2 cmprev 1", ""},
      {"set new 2 nx set new 3 nx", "new=2"},
      {"set new 2 cmp ''", "new=2"},
      {"eset old 2 set old 3", "old=3 *old=2"},
      {"eadd old 5 edelete old", ""},
  };
  for (const testing::Case& each : cases)
    EXPECT_EQ(writes_of(store, each.script), each.answer) << each.script;
}

TEST(ScriptWorkspace, ShowsAScriptItsOwnWrites) {
  expect_in_turn({
      {"set a 1 get a", "1"},
      {"set a 2 ex 500 let v = get a return [v, expires(v) - current_time(), rev(v)]", "2\n500\n1"},
      {"let v = get a return expires(v) - current_time()", "500"},
      {"extend a 700 let v = get a return expires(v) - current_time()", "700"},
      {"extend a 0 let v = get a return expires(v)", "0"},
      {"delete a let v = get a return v = null", "true"},
      {"delete a exists a if not found then return 'gone' end", "gone"},
      {"exists a if not found then return 'gone' end", "gone"},
      {"set a 1 nx get a", "1"},
      {"eget a", "-"},
      {"eset a 5 get a", "1"},
      {"eget a", "5"},
  });
}

TEST(ScriptWorkspace, ListsItsOwnWrites) {
  expect_in_turn({
      {"set 'cart/a' 1 set 'cart/b' 2 set 'cart/b/c' 3 set 'carta' 4", "-"},
      {"get by bucket cart", "1\n2"},
      {"set 'cart/aa' 5 set 'cart/aa/x' 6 delete 'cart/b' set 'cart/a' 7 get by bucket cart",
       "7\n5"},
      {"add 'cart/a' 1 get by bucket cart", "8\n5"},
      {"eset 'cart/z' 1 get by bucket cart", "8\n5"},
      {"eget by bucket cart", "1"},
      {"scan by prefix cart", "8\n5\n6\n3\n4"},
      {"let all = scan by prefix 'cart/a' return count(all)", "3"},
      {"let all = get by bucket cart let r = 0 for v in all do let r = r + rev(v) end return r",
       "2"},
  });
}

TEST(ScriptWorkspace, ReportsRevisions) {
  MemoryStore store;
  const auto revision = [&](std::string_view script) {
    const Outcome outcome = run(store, script);
    return outcome.items.empty() ? -2 : outcome.items[0].revision;
  };
  EXPECT_EQ(revision("set a 1"), 0);
  EXPECT_EQ(revision("set a 2"), 1);
  EXPECT_EQ(revision("set a 3 set a 4"), 2);
  EXPECT_EQ(revision("add a 1"), 3);
  EXPECT_EQ(revision("set a 1 nx"), 3);
  EXPECT_EQ(revision("extend a 500"), 3);
  EXPECT_EQ(revision("delete a"), 4);
  EXPECT_EQ(revision("set a 1"), 5);
  // Both kinds of keys may have the same name.
  EXPECT_EQ(revision("eset a 1 set a 2"), 6);
  EXPECT_EQ(revision("set a 2 eset a 1"), 1);
}

TEST(ScriptWorkspace, ReadsKeysOnce) {
  MemoryStore store;
  EXPECT_EQ(writes_of(store, "set a 1 set a 2"), "a=2");
  EXPECT_EQ(store.reads, 0);
  EXPECT_EQ(writes_of(store, "get a exists a get a add a 1 get a"), "a=1");
  EXPECT_EQ(store.reads, 1);
}

}  // namespace
}  // namespace kahuna::script
