#include <gtest/gtest.h>

#include <string>

#include "kahuna/gateway/redis/lua/limits.h"
#include "tests/lua/sandbox.h"

namespace kahuna::gateway::redis::lua {
namespace {

TEST(LuaIsolation, HasNoFilesAndNoBytecode) {
  Sandbox box;
  for (const std::string name : {"io", "require", "dofile", "loadfile", "debug", "package", "print",
                                 "newproxy", "coroutine"})
    box.expect_parts({{"return " + name, "nonexistent global variable '" + name + "'"}});
  box.expect_parts({
      {"return type(os.execute)", "nil"},
      {"cmsgpack.pack = 1", "readonly table"},
      {"\033Lua", "bytecode is not allowed"},
      {"return select(2, loadstring(string.dump(function() end)))", "bytecode is not allowed"},
  });
}

TEST(LuaIsolation, GlobalsAndLibrariesAreReadOnly) {
  Sandbox box;
  for (const char* script :
       {"x = 1", "redis = 1", "redis.call = 1", "_G.x = 1", "rawset(_G, 'x', 1)",
        "setmetatable(_G, {})", "table.insert(math, 1)", "getmetatable('').__index = 1",
        "getmetatable('').__index.len = 1", "getmetatable(_G).__index = 1", "getfenv(0).x = 1"})
    box.expect_parts({{script, "Attempt to modify a readonly table"}});
}

TEST(LuaIsolation, RunLeavesNoTrace) {
  Sandbox box;
  const std::string script = R"(
    local seen = {#KEYS, math.random(1e6), cjson.encode(1 / 3), tostring({}), gcinfo(), true}
    KEYS[1] = 'x'
    math.randomseed(7)
    cjson.encode_number_precision(2)
    setfenv(0, {})
    return seen)";
  const std::string first = box.run(script);
  EXPECT_TRUE(first.starts_with("[:0 ")) << first;
  EXPECT_EQ(box.run(script), first);
  box.run("redis.setresp(3) string.rep('x', 1e9)");
  EXPECT_EQ(box.run(script), first);
  for (size_t i = 0; i <= kCachedScriptsMax; ++i)
    ASSERT_EQ(box.run("return " + std::to_string(i)), ":" + std::to_string(i));
  EXPECT_EQ(box.run(script), first);
}

TEST(LuaIsolation, InterpretersAtDifferentAddressesAgree) {
  const std::string script = R"(
    local t, seen = {}, {tostring({}), tostring(pcall), tostring(redis), tostring(cjson.null)}
    for i = 1, 3000 do t[{}] = i t[function() return i end] = -i end
    t[redis.call], t[_G] = 'call', 'globals'
    for _, value in pairs(t) do seen[#seen + 1] = value end
    return seen)";
  Sandbox one, other;
  other.run("local t = {} for i = 1, 1e4 do t[i] = {} end");
  const std::string first = one.run(script);
  EXPECT_TRUE(first.starts_with("[table: 0x")) << first;
  EXPECT_TRUE(other.run(script) == first);
  EXPECT_EQ(one.pauses, other.pauses);
}

TEST(LuaIsolation, RandomNumbersAreThoseOfLrand48) {
  Sandbox().expect_values({{"tostring(math.random())", "0.17082803611217"}});
}

}  // namespace
}  // namespace kahuna::gateway::redis::lua
