// The scripts of lock libraries: their Lua texts, and the same steps as commands of the model.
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
std::span<const Script> scripts();

// The name of a script in EVALSHA.
std::string sha_of(std::string_view text);
// `command` is an EVAL or EVALSHA of one of scripts(). Its keys hold no hashes.
Value run_script(Store& store, const Command& command, Moment& moment);

}  // namespace kahuna::sim::redis
