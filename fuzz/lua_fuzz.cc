// The Lua sandbox against arbitrary scripts.
//
// Input: the text of a script. The test checks:
// 1. The script's memory stays within its limit.
// 2. A second run gives the same outcome after the same number of pauses (LUA1).
#include <string>

#include "kahuna/gateway/redis/lua/interpreter.h"
#include "kahuna/gateway/redis/lua/limits.h"
#include "kahuna/text/encoding.h"
#include "runtime/check.h"
#include "runtime/digest.h"

namespace kahuna::gateway::redis::lua {
namespace {

// Answers a command with its arguments, and ends a script after about two milliseconds.
struct EchoHost final : Host {
  Result<Reply> call(std::span<const std::string_view> args) override {
    if (args[0] == "down") return fail(ErrorCode::kClosed, "no leader");
    if (args[0] == "wrong") return Reply::error("ERR wrong");
    Reply reply{.kind = args[0] == "map" ? Reply::Kind::kMap : Reply::Kind::kList};
    for (const std::string_view arg : args) reply.items.push_back(Reply::bulk(std::string(arg)));
    return reply;
  }
  Result<> pause(size_t bytes) override {
    CHECK_LE(bytes, kMemoryBytesMax);
    if (++pauses > 20) return fail(ErrorCode::kClosed, "enough");
    return {};
  }
  std::optional<bool> may_call(std::span<const std::string_view>) override { return true; }

  int pauses = 0;
};

std::string flatten(const Reply& reply) {
  std::string text = std::to_string(static_cast<int>(reply.kind)) + " " +
                     std::to_string(reply.number) + " " + reply.text + "[";
  for (const Reply& item : reply.items) text += flatten(item);
  return text + "]";
}

std::string outcome_of(std::string_view script) {
  static Interpreter interpreter;
  constexpr std::string_view kKeys[] = {"key"}, kArgs[] = {"10", R"({"a":[1,"b",null]})"};
  const std::string sha = text::to_hex(sha1(script));
  EchoHost host;
  const Result<Reply> reply = interpreter.run({sha, script}, kKeys, kArgs, host);
  return (reply ? flatten(*reply) : reply.error().text) + std::to_string(host.pauses);
}

void check(std::string_view script) {
  const std::string first = outcome_of(script);
  CHECK_EQ(outcome_of(script), first);
}

}  // namespace
}  // namespace kahuna::gateway::redis::lua

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kahuna::gateway::redis::lua::check({reinterpret_cast<const char*>(data), size});
  return 0;
}
