// An interpreter whose scripts run on a real fiber, with a fake host.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/gateway/redis/lua/interpreter.h"
#include "kahuna/text/encoding.h"
#include "runtime/digest.h"
#include "runtime/fiber.h"
#include "tests/runtime/manual_loop.h"

namespace kahuna::gateway::redis::lua {

// A string is shown as it is. The other kinds have their sign from RESP3.
inline std::string shown(const Reply& reply) {
  using Kind = Reply::Kind;
  switch (reply.kind) {
    case Kind::kBulk: return reply.text;
    case Kind::kSimple: return "+" + reply.text;
    case Kind::kError: return "-" + reply.text;
    case Kind::kDouble: return "," + reply.text;
    case Kind::kBigNumber: return "(" + reply.text;
    case Kind::kVerbatim: return "=" + reply.text;
    case Kind::kInteger: return ":" + std::to_string(reply.number);
    case Kind::kBoolean: return reply.number != 0 ? "#t" : "#f";
    case Kind::kNil:
    case Kind::kNilList: return "_";
    default: break;
  }
  std::string text = reply.kind == Kind::kMap ? "%[" : reply.kind == Kind::kSet ? "~[" : "[";
  for (const Reply& item : reply.items) text += (&item == &reply.items[0] ? "" : " ") + shown(item);
  return text + "]";
}

class Sandbox : public Host {
 public:
  // Returns the reply, or "ended: " and the error's text, or "suspended".
  std::string run(const std::string& script, std::vector<std::string_view> keys = {},
                  std::vector<std::string_view> args = {}) {
    commands.clear();
    pauses = bytes_max = 0;
    outcome = "suspended";
    fibers.start("script", [this, script, keys, args](Suspend s) {
      fiber = s;
      const std::string sha = text::to_hex(sha1(script));
      const Result<Reply> reply = interpreter_.run({sha, script}, keys, args, *this);
      outcome = reply ? shown(*reply) : "ended: " + reply.error().text;
    });
    loop_.settle();
    return outcome;
  }

  // Each pair is an expression and its reply.
  void expect_values(std::initializer_list<std::pair<std::string, std::string>> cases) {
    for (const auto& [expression, reply] : cases)
      EXPECT_EQ(run("return " + expression), reply) << expression;
  }
  // Each pair is a script and a part of its outcome.
  void expect_parts(std::initializer_list<std::pair<std::string, std::string>> cases) {
    for (const auto& [script, part] : cases)
      EXPECT_TRUE(run(script).contains(part)) << script.substr(0, 200) << "\n" << outcome;
  }

  Result<Reply> call(std::span<const std::string_view> args) override {
    commands.emplace_back(args.begin(), args.end());
    return on_call();
  }
  Result<> pause(size_t bytes) override {
    ++pauses;
    bytes_max = std::max(bytes_max, bytes);
    return on_pause();
  }
  std::optional<bool> may_call(std::span<const std::string_view> args) override {
    return args[0] == "unknown" ? std::nullopt : std::optional(args[0] == "get");
  }

  // From now on a run ends with "ended: enough" at that pause, long before its steps are used up.
  void stop_at_pause(size_t count) {
    on_pause = [this, count]() -> Result<> {
      if (pauses >= count) return fail(ErrorCode::kClosed, "enough");
      fiber->yield();
      return {};
    };
  }

 private:
  Interpreter interpreter_;
  ManualLoop loop_;

 public:
  std::function<Result<Reply>()> on_call = [] { return Reply::ok(); };
  std::function<Result<>()> on_pause = [] { return Result<>(); };
  // Of the last run.
  std::vector<std::vector<std::string>> commands;
  size_t pauses = 0, bytes_max = 0;
  std::string outcome;
  std::optional<Suspend> fiber;
  Fibers fibers{loop_, loop_};  // last, since cancelled fibers use the members above
};

}  // namespace kahuna::gateway::redis::lua
