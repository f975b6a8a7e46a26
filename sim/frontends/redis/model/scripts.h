// The scripts on private keys: their Lua texts, and the same steps as commands of the model.
#pragma once

#include "sim/frontends/redis/model/model.h"

namespace kahuna::sim::redis {

class ScriptRun;

struct Script {
  std::string_view arguments;  // the arguments after the text in EVAL, as a pattern of patterns.h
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
// Copies its first key to the second. Arguments: the time to live and the options of RESTORE.
inline constexpr const char* kRestoreScript =
    "local dump = redis.call('dump', KEYS[1]) "
    "return dump and redis.call('restore', KEYS[2], ARGV[1], dump, unpack(ARGV, 2))";
// One key. Arguments: one command. Returns its reply between two readings of the cluster's clock. These
// bound the command's ids and idle times to the millisecond, even if that clock is wrong.
inline constexpr const char* kTimedScript =
    "return {redis.call('time'), redis.call(unpack(ARGV)), redis.call('time')}";
// For EVAL_RO. Arguments: one command. A write fails with kReadOnly.
inline constexpr const char* kReadingScript = "return redis.call(unpack(ARGV))";
inline constexpr const char* kReadOnly = "ERR Write commands are not allowed";

// The name of a script in EVALSHA.
std::string sha_of(std::string_view text);
// `command` is an EVAL or EVALSHA of one of scripts(), or runs one of the others.
Value run_script(Store& store, const Command& command, Moment& moment);

}  // namespace kahuna::sim::redis
