// The scripts on private keys: their Lua texts, and the same steps as commands of the model.
#pragma once

#include "sim/frontends/redis/model.h"

namespace kahuna::sim::redis {

class ScriptRun;

struct Script {
  std::string_view arguments;  // the arguments after the text in EVAL, as a pattern of draws.cc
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
// Arguments: kSpareDatabase, and a MOVE from there into the session's database.
inline constexpr const char* kSpareDatabaseScript =
    "redis.call('select', ARGV[1]) return redis.call(unpack(ARGV, 2))";
// Copies its first key to the second. Argument: the time to live of RESTORE.
inline constexpr const char* kRestoreScript =
    "local dump = redis.call('dump', KEYS[1]) "
    "return dump and redis.call('restore', KEYS[2], ARGV[1], dump, 'REPLACE')";

// The name of a script in EVALSHA.
std::string sha_of(std::string_view text);
// `command` is an EVAL or EVALSHA of one of scripts(), or an EVAL of one of the others.
Value run_script(Store& store, const Command& command, Moment& moment);

}  // namespace kahuna::sim::redis
