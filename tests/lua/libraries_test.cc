#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/lua/sandbox.h"

namespace kahuna::gateway::redis::lua {
namespace {

TEST(LuaConversion, ValuesBecomeReplies) {
  Sandbox().expect_values({
      {"{3.99, -3.99, 'a', true, false, {}, nil, 1}", "[:3 :-3 a :1 _ []]"},
      {"{1 / 0, 0 / 0}", "[:-9223372036854775808 :-9223372036854775808]"},
      {"{ok = 'a\\r\\nb'}", "+a  b"},
      {"{err = 'MY fault'}", "-MY fault"},
      {"redis.error_reply('fault')", "-ERR fault"},
      {"redis.status_reply('FINE')", "+FINE"},
      {"{{double = 1.5}, {big_number = '12'}}", "[,1.5 (12]"},
      {"{{map = {a = 1}}, {set = {a = true}}}", "[%[a :1] ~[a]]"},
      {"{verbatim_string = {format = 'txt', string = 'a'}}", "=txt:a"},
      {"{pcall, cjson.null}", "[_ _]"},
  });
}

TEST(LuaConversion, RepliesBecomeValues) {
  Sandbox box;
  box.on_call = [] {
    return Reply::list({Reply::ok(),
                        Reply::integer(7),
                        {.kind = Reply::Kind::kDouble, .text = "1.5"},
                        {.kind = Reply::Kind::kMap, .items = {Reply::bulk("a"), Reply::bulk("b")}},
                        Reply::nil()});
  };
  EXPECT_EQ(box.run("return redis.call('x')"), "[+OK :7 1.5 [a b] _]");
  EXPECT_EQ(box.run("redis.setresp(3) return redis.call('x')"), "[+OK :7 ,1.5 %[a b]]");
}

TEST(LuaConversion, ArgumentsReachTheHost) {
  Sandbox box;
  box.run("redis.call('set', KEYS[1], ARGV[1], 1e15, 0.1, -7)", {"k"}, {{"a\0b", 3}});
  ASSERT_EQ(box.commands.size(), 1U);
  EXPECT_EQ(box.commands[0],
            (std::vector<std::string>{"set", "k", {"a\0b", 3}, "1000000000000000", "0.1", "-7"}));
}

TEST(LuaConversion, ErrorsHaveTheTextsOfRedis) {
  Sandbox box;
  box.on_call = [] { return Reply::error("WRONGTYPE no"); };
  box.expect_parts({
      {"redis.call('x')", "-WRONGTYPE no script: "},
      {"\nredis.call('x')", ", on @user_script:2."},
      {"return redis.pcall('x').err", "WRONGTYPE no"},
      {"return {pcall(redis.call, 'x')}", "[_ WRONGTYPE no]"},
      {"error('boom')", "-ERR user_script:1: boom script: "},
      {"error()", "-ERR "},
      {"error({})", "-ERR unknown error"},
      {"redis.call()", "-ERR Please specify at least one argument"},
      {"redis.call('x', {})", "must be strings or integers"},
      {"return (", "-ERR Error compiling script (new function): user_script:1:"},
      {"#!lua flags=no-writes\nerror('x')", "user_script:2: x"},
      {"#!lua flags=odd\n", "Unexpected flag in script shebang: odd"},
      {"redis.acl_check_cmd('unknown')", "Invalid command passed"},
  });
}

TEST(LuaLibraries, StringsAndTables) {
  Sandbox().expect_values({
      {"{('hello'):find('l+')}", "[:3 :4]"},
      {"{('a.b'):find('.', 1, true)}", "[:2 :2]"},
      {"{('k=v'):match('^(%w+)=()(.-)$')}", "[k :3 v]"},
      {"{('abc'):gsub('', '-')}", "[-a-b-c- :4]"},
      {"{('ab cd'):gsub('(%a)(%a)', '%2%1%%', 1)}", "[ba% cd :1]"},
      {"{('ab'):gsub('.', {a = 1})}", "[1b :2]"},
      {"('x(a(b))y'):match('%b()')", "(a(b))"},
      {"('THE (quick) fox'):match('%f[%l]%a+')", "quick"},
      {"('abab'):match('(ab)%1')", "ab"},
      {"('ab'):rep(3) .. ('x'):rep(-1)", "ababab"},
      {"('%5.2f %q'):format(1.5, 'a')", " 1.50 \"a\""},
      {"table.concat({1, 'b', 2.5}, ',')", "1,b,2.5"},
      {"{table.remove({1, 2, 3}, 1), table.maxn({[9] = 1}), unpack({4, 5})}", "[:1 :9 :4 :5]"},
      {"{bit.band(12, 10), bit.lshift(1, 31), bit.tohex(255, -4)}", "[:8 :-2147483648 00FF]"},
      {"bit.tohex(65535, -2147483648)", "0000FFFF"},
      {"redis.sha1hex('')", "da39a3ee5e6b4b0d3255bfef95601890afd80709"},
  });
}

TEST(LuaLibraries, Struct) {
  Sandbox box;
  box.expect_values({
      {"{struct.pack('>HI3', 258, 3):byte(1, -1)}", "[:1 :2 :0 :0 :3]"},
      {"{struct.unpack('<bhl', struct.pack('<bhl', -1, -2, -3))}", "[:-1 :-2 :-3 :12]"},
      {"{struct.unpack('dLc0', struct.pack('dLc0', 7, 2, 'id'))}", "[:7 id :19]"},
      {"{struct.unpack('sB', 'xab\\0\\5', 2)}", "[ab :5 :6]"},
      {"struct.size('!4bi')", ":8"},
  });
  box.expect_parts({
      {"struct.unpack('i', 'abc')", "data string too short"},
      {"struct.unpack('b', 'a', 2^62)", "data string too short"},
      {"struct.unpack('bc0', '\\255a')", "data string too short"},
      {"struct.unpack('s', 'a')", "unfinished string"},
      {"struct.pack('i99999999999', 1)", "integral size overflow"},
      {"struct.pack('?')", "invalid format option"},
  });
}

TEST(LuaLibraries, MessagePack) {
  Sandbox box;
  box.expect_values({
      {"cmsgpack.pack({1, -33, 257, 'a', {k = true}, {}})",
       "\x96\x01\xd0\xdf\xcd\x01\x01\xa1\x61\x81\xa1k\xc3\x90"},
      {"{cmsgpack.unpack(cmsgpack.pack(-129, 2^40, -2^40))}",
       "[:-129 :1099511627776 :-1099511627776]"},
      {"{#cmsgpack.pack(0.5), #cmsgpack.pack(0.1), #cmsgpack.pack(('x'):rep(256))}",
       "[:5 :9 :259]"},
      {"{cmsgpack.unpack_one('abc', 1)}", "[:2 :98]"},
      {"{cmsgpack.unpack_limit('abc', 5, 1)}", "[:-1 :98 :99]"},
  });
  box.expect_parts({
      {R"(cmsgpack.unpack('\221\255\255\255\255'))", "Missing bytes"},
      {R"(cmsgpack.unpack('\193'))", "Bad data format"},
      {R"(cmsgpack.unpack('\129\192\1'))", "table index is nil"},
      {"cmsgpack.unpack_one('a', 2)", "greater than input length"},
  });
}

TEST(LuaLibraries, Json) {
  Sandbox box;
  box.expect_values({
      {"cjson.encode({1, 'a/\\n', {}, {k = true}, cjson.null, 0.1})",
       R"([1,"a\/\n",{},{"k":true},null,0.1])"},
      {"cjson.encode({[1] = 1, [3] = 3})", "[1,null,3]"},
      {"cjson.encode(2^53)", "9.007199254741e+15"},
      {R"(cjson.decode(' {"a": [1, "\\u00e9", true]} ').a)", "[:1 \xc3\xa9 :1]"},
      {"{cjson.decode('12'), cjson.decode('null') == cjson.null}", "[:12 :1]"},
      {"cjson.decode('\"\\255\"')", "\xff"},
      {"#cjson.decode(cjson.encode(('\\n\\1x'):rep(2e4)))", ":60000"},
      {"cjson.decode((' '):rep(16382) .. '123456')", ":123456"},
  });
  box.expect_parts({
      {"cjson.decode('')", "Expected value"},
      {"cjson.decode('[1,')", "Expected value"},
      {"cjson.decode('1 2')", "Expected the end"},
      {"cjson.encode({[100] = 1})", "excessively sparse array"},
      {"cjson.encode(0 / 0)", "must not be NaN or Inf"},
      {"cjson.encode(pcall)", "type not supported"},
  });
}

}  // namespace
}  // namespace kahuna::gateway::redis::lua
