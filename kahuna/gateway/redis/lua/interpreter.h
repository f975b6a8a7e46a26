// Runs the Lua 5.1 scripts of EVAL in a sandbox. It knows no keys and no cluster.
//
//   LUA1 a run depends only on its script, its input and the replies of its host. No run leaves a
//        trace that a later one can see;
//   LUA2 a script cannot catch an error of its host, the end of a budget, or the cancellation of
//        its fiber;
//   LUA3 about every 100 microseconds of work, the interpreter calls Host::pause().
//
// An Interpreter belongs to one loop, and runs one script at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "kahuna/gateway/redis/protocol/reply.h"
#include "runtime/error.h"

namespace kahuna::gateway::redis::lua {

// Both calls may suspend the fiber. Their errors end the script, and run() returns them.
class Host {
 public:
  virtual ~Host() = default;
  // Runs a command of redis.call() or redis.pcall(). `args` is not empty. A reply of the kind
  // kError is the command's own error.
  virtual Result<Reply> call(std::span<const std::string_view> args) = 0;
  // `bytes` is the script's memory now.
  virtual Result<> pause(size_t bytes) = 0;
  // For redis.acl_check_cmd(). None: there is no such command.
  virtual std::optional<bool> may_call(std::span<const std::string_view> args) = 0;
  // The seed of math.random() in this run. Redis continues one sequence from script to script.
  virtual uint32_t random_seed() { return 0; }
};

struct Script {
  std::string_view sha;  // of the text, in 40 lower-case digits
  std::string_view text;
};

class Interpreter {
 public:
  Interpreter();
  ~Interpreter();
  Interpreter(const Interpreter&) = delete;
  Interpreter& operator=(const Interpreter&) = delete;

  // The error reply if the script does not compile. A bounded cache keeps compiled scripts.
  // Of `host` it calls only pause().
  std::optional<Reply> compile(const Script& script, Host* host = nullptr);
  // A script's own failure is a reply of the kind kError. kTooLarge: it has used up its steps, its
  // memory or its stack, and the text says which limit that is.
  Result<Reply> run(const Script& script, std::span<const std::string_view> keys,
                    std::span<const std::string_view> args, Host& host);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace kahuna::gateway::redis::lua
