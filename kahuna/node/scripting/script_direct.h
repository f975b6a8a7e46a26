// Runs a script of one command as a plain request, without a transaction.
#pragma once

#include "kahuna/node/scripting/script_run.h"

namespace kahuna::node {

// Whether the script is one command on one key.
bool is_plain(const script::Program& program);
Response run_plain(Suspend s, const ScriptRunner& runner, const ScriptCall& call);

}  // namespace kahuna::node
