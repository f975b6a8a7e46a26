// Runs one script in a fiber: the script reads and computes, and then all its writes are committed.
#pragma once

#include <string>
#include <vector>

#include "kahuna/node/scripting/script_store.h"
#include "kahuna/script/settings.h"

namespace kahuna::node {

struct ScriptCall {
  const script::Program& program;
  const std::vector<script::Parameter>& parameters;
  const script::Settings& settings;
  const std::string& anchor;
  bool in_one_partition = false;  // all its keys
  bool is_ephemeral = false;      // ... which are ephemeral ones
  bool again = false;             // an earlier run may have been committed
  Timestamp age, at;              // at: ScriptStore::World
  Caller* caller = nullptr;       // for computed keys; null: trusted
};

struct ScriptRunner {
  Host& host;
  RouterSender &durable, &ephemeral;
  script::Memory& memory;
  std::function<void(Suspend)> take_turns;  // lets other scripts run
  std::function<Timestamp()> heard;
  // A timestamp that is issued after this call.
  std::function<void(Callback<void(Timestamp)>)> request_time;
  Time deadline;
  SemanticLevel level;  // the cluster's
};

Response run_script(Suspend s, const ScriptRunner& runner, const ScriptCall& call);

}  // namespace kahuna::node
