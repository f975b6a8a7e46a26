// Scripts in a cluster below level 12, where ephemeral keys take no part in two-phase commit. Their
// writes follow the commit, and a script that is no unit of the runner has a fiber of its own.
#pragma once

#include <functional>
#include <vector>

#include "kahuna/node/scripting/script_run.h"

namespace kahuna::node {

// Writes ephemeral keys after the commit, each bucket atomically. Reads there are not validated, and
// a crash of this node loses the remaining writes. A failure replaces the script's `outcome`.
void put_behind(Suspend s, const ScriptRunner& runner,
                const std::vector<script::Workspace::Write>& writes, script::Outcome& outcome);

struct ScriptFiber {
  bool in_one_partition = false;  // all its keys
  bool is_ephemeral = false;      // ... which are ephemeral ones
  Timestamp age;
  // A timestamp that is issued after this call.
  std::function<void(Callback<void(Timestamp)>)> request_time;
};
// All steps, under the client's id. The client runs the script again after a conflict.
Response run_script(Suspend s, const ScriptRunner& runner, const ScriptCall& call,
                    const ScriptFiber& fiber);

}  // namespace kahuna::node
