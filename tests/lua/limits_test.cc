#include "kahuna/gateway/redis/lua/limits.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/lua/sandbox.h"

namespace kahuna::gateway::redis::lua {
namespace {

// Each catches every error of the function `f`, and tries to go on.
constexpr const char* kCatchers[] = {
    "pcall(f)",
    "pcall(pcall, f)",
    "xpcall(f, function() redis.call('handler') end)",
    "xpcall(error, f)",
    "pcall(load, f)",
    "pcall(string.gsub, 'a', 'a', f)",
    "pcall(table.sort, {1, 2}, f)",
    "pcall(tostring, setmetatable({}, {__tostring = f}))",
};

std::string caught(const std::string& body, const std::string& catcher) {
  return "local function f() " + body + " end " + catcher + " redis.call('after') return 1";
}

std::string repeated(const std::string& text, size_t count) {
  std::string all;
  while (count-- > 0) all += text;
  return all;
}

TEST(LuaLimits, EndlessLoopUsesUpItsStepsDespitePcall) {
  Sandbox box;
  box.expect_parts({{caught("while true do end", "while true do pcall(f) end"),
                     "ended: the script has used up"}});
  EXPECT_GT(box.pauses, kStepsMax / kStepsPerPause / 2);
}

TEST(LuaLimits, ScriptCannotCatchAnAbort) {
  Sandbox box;
  box.stop_at_pause(5);
  box.on_call = [] { return fail(ErrorCode::kClosed, "no leader"); };
  for (const char* catcher : kCatchers) {
    box.expect_parts({{caught("while true do end", catcher), "ended: enough"}});
    EXPECT_TRUE(box.commands.empty()) << catcher;
    box.expect_parts({{caught("string.rep('x', 1e9)", catcher), "MiB of memory"}});
    EXPECT_TRUE(box.commands.empty()) << catcher;
    box.expect_parts({{caught("redis.pcall('get')", catcher), "ended: no leader"}});
    EXPECT_EQ(box.commands.size(), 1U) << catcher;
  }
}

TEST(LuaLimits, ScriptCannotCatchTheCancellationOfItsFiber) {
  Sandbox box;
  const auto park = [&] {
    box.fiber->park();
    return fail(ErrorCode::kClosed, "woken");
  };
  box.on_call = park;
  box.on_pause = park;
  for (const char* catcher : kCatchers) {
    for (const char* body : {"redis.pcall('get')", "while true do end", "string.rep('x', 1e6)",
                             "loadstring(string.rep('f() ', 5000))"}) {
      ASSERT_EQ(box.run(caught(body, catcher)), "suspended");
      box.fibers.cancel_all();
      EXPECT_EQ(box.outcome, "suspended") << body << " in " << catcher;
      EXPECT_LE(box.commands.size(), 1U);
      EXPECT_EQ(box.run("return 1"), ":1");
    }
  }
}

TEST(LuaLimits, LongPatternsNeedNoStack) {
  Sandbox().expect_parts({
      {"return #string.match(('a'):rep(5000), ('a?'):rep(5000))", ":5000"},
      {"return string.match(('a'):rep(50000), ('a?'):rep(50000))", "pattern too complex"},
      {"return string.match('a', ('('):rep(5000))", "too many captures"},
  });
}

TEST(LuaLimits, LongWorkInsideLibrariesPauses) {
  Sandbox box;
  box.stop_at_pause(50);
  for (const char* script : {
           "string.find(('a'):rep(3000), '.-.-.-.-b')",
           "string.gsub(('a'):rep(3000), 'a*a*a*a*b', '')",
           "for _ in string.gmatch(('('):rep(1e5), '%b()') do end",
           "string.find(('a'):rep(2e5), ('a'):rep(1e5) .. 'b', 1, true)",
           "table.insert({}, -2^31 + 1, 1)",
           "local t = {} for i = 1, 3e4 do t[i] = -i end table.sort(t) table.sort(t)",
           "local t = {} for i = 1, 40 do t = {t, t} end cjson.encode(t)",
           "local t = {} for i = 1, 9 do t[i] = t end cmsgpack.pack(t)",
           "local t = {} for i = 1, 40 do t = {t, t} end return t",
           "cjson.encode_sparse_array(false, 0) cjson.encode({[2^30] = 1})",
           "local s = ('a'):rep(1e5) local t = s .. 'b' for i = 1, 1e4 do local _ = s < t end",
           "for i = 1, 1e4 do collectgarbage() end",
           // Lua hashes few bytes of a long string, so these share a few buckets.
           "local t, s = {}, ('x'):rep(4000) for i = 1, 1500 do t[i] = s .. i end",
       })
    box.expect_parts({{script, "ended: enough"}});
}

TEST(LuaLimits, DeepRecursionDoesNotOverflowTheFiber) {
  Sandbox box;
  box.stop_at_pause(500);
  const std::string parser = "loadstring('return ' .. ('function() return '):rep(300))";
  for (const std::string& body : std::initializer_list<std::string>{
           "f()",
           "assert(pcall(f))",
           "assert(xpcall(f, f))",
           "string.gsub('a', 'a', f)",
           "table.sort({1, 2, 3}, f)",
           "table.foreach({1}, f)",
           "load(f)",
           "tostring(setmetatable({}, {__tostring = f}))",
           "local _ = setmetatable({}, {__index = f}).x",
           "local _ = setmetatable({}, {__concat = f}) .. 'x'",
           "for _ in f do end",
           "string.format('%5s', 'x') string.gsub('a', 'a', f)",
           parser + " string.gsub('a', 'a', f)",
           "pcall(cjson.decode, ('['):rep(900)) string.gsub('a', 'a', f)",
           "local t = {} t[1] = t pcall(cjson.encode, t) string.gsub('a', 'a', f)",
       }) {
    const std::string outcome = box.run("local function f() " + body + " end f()");
    EXPECT_TRUE(outcome.contains("stack") || outcome.contains("error in error handling") ||
                outcome == "ended: enough")
        << body << "\n"
        << outcome;
  }
}

TEST(LuaLimits, DeepDataDoesNotOverflowTheFiber) {
  Sandbox box;
  for (const std::string& script : std::initializer_list<std::string>{
           "return " + repeated("(", 5000),
           "return " + repeated("{", 5000),
           "return " + repeated("function() return ", 5000),
           "return" + repeated(" not", 5000) + " 1",
           repeated("do ", 5000),
           repeated("a, ", 5000) + "a = 1",
           "cjson.decode_max_depth(1e6) cjson.decode(('['):rep(1e5))",
           "cjson.decode_max_depth(1e6) cjson.decode(('{\"a\":'):rep(1e5))",
           "cjson.encode_max_depth(1e6) local t = {} t[1] = t cjson.encode(t)",
           "cmsgpack.unpack(('\\145'):rep(1e5))",
       }) {
    const std::string outcome = box.run(script);
    EXPECT_TRUE(outcome.starts_with("-ERR") || outcome.starts_with("ended")) << outcome;
  }
  box.expect_parts({
      {"local t = {} t[1] = t return t", "-ERR reached lua stack limit"},
      {"local t for i = 1, 1e5 do t = {t} end collectgarbage() return 1", ":1"},
      {"return #cjson.encode(cjson.decode(('['):rep(50) .. '1' .. (']'):rep(50)))", ":101"},
  });
}

TEST(LuaLimits, GreedyScriptsEndAtTheMemoryLimit) {
  Sandbox box;
  const std::string many = "local s, t = ('x'):rep(2^20), {} for i = 1, 200 do t[i] = s end ";
  for (const std::string& script : std::initializer_list<std::string>{
           "local s = 'x' while true do s = s .. s end",
           "local t = {} for i = 1, 1e9 do t[i] = ('x'):rep(i) end",
           many + "return t",
           many + "table.concat(t)",
           many + "cjson.encode(t)",
           many + "redis.call(unpack(t))",
           many + "string.gsub(s, '.', s)",
           many + "struct.pack(('s'):rep(200), unpack(t))",
       }) {
    box.expect_parts({{script, "ended: the script needs more than 128 MiB"}});
    EXPECT_LE(box.bytes_max, kMemoryBytesMax);
  }
}

TEST(LuaLimits, GarbageIsCollected) {
  Sandbox box;
  EXPECT_EQ(box.run("local s = ('x'):rep(1e5) for i = 1, 1000 do local _ = s .. i end"), "_");
  EXPECT_LT(box.bytes_max, kMemoryBytesMax / 8);
}

TEST(LuaLimits, RefusesTextsThatCompileSlowly) {
  Sandbox().expect_parts({
      {"return " + repeated("x and ", kBranchWordsMax + 1) + "1", "of the words"},
      {std::string(kTextBytesMax + 1, ' '), "the text is longer"},
  });
}

}  // namespace
}  // namespace kahuna::gateway::redis::lua
