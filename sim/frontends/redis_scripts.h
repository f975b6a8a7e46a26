// The scripts on private keys: their Lua texts, and the same steps as commands of the model.
#pragma once

#include "sim/frontends/redis_model.h"

namespace kahuna::sim::redis {

class ScriptRun;

struct Script {
  std::string_view
      arguments;  // the arguments after the text in EVAL, as a pattern of redis_draws.cc
  std::string text;
  Value (*body)(ScriptRun& run);
};
// Those of lock libraries. Their keys hold no collections.
std::span<const Script> scripts();

// These two run commands from their arguments, on keys that they need not declare.
// Arguments: the number of words of the first command, and two commands. Returns both replies.
inline constexpr const char* kTwoCommandsScript =
    "local n = tonumber(ARGV[1]) local first = redis.call(unpack(ARGV, 2, n + 1)) "
    "return {first, redis.call(unpack(ARGV, n + 2))}";
// Arguments: one command. Then it fails with kHalfway.
inline constexpr const char* kFailingScript = "redis.call(unpack(ARGV)) error('halfway')";
inline constexpr const char* kHalfway = "ERR user_script:1: halfway";

// The name of a script in EVALSHA.
std::string sha_of(std::string_view text);
// `command` is an EVAL or EVALSHA of one of scripts(), or an EVAL of one of the other two.
Value run_script(Store& store, const Command& command, Moment& moment);

}  // namespace kahuna::sim::redis
