// The steps of a script in a fiber: it reads and computes, and then passes its writes to attempts.
#pragma once

#include <string>
#include <vector>

#include "kahuna/node/scripting/script_store.h"
#include "kahuna/node/scripting/turn/script_answer.h"
#include "kahuna/script/settings.h"

namespace kahuna::node {

struct ScriptCall {
  const script::Program& program;
  const std::vector<script::Parameter>& parameters;
  const script::Settings& settings;
  const std::string& anchor;
  bool again = false;        // an earlier run may have been committed
  Timestamp at;              // as in ScriptStore::World
  Caller* caller = nullptr;  // for computed keys; null: trusted
  bool may_extend = false;   // SCR7

  bool may_write() const { return program.may_write || program.may_write_ephemeral; }
};

struct ScriptRunner {
  Host& host;
  const Clock& agreed_clock;
  RouterSender &durable, &ephemeral;
  script::Memory& memory;
  std::function<Timestamp()> observed;
  Time deadline;
  size_t noted_commit_bytes_max = 0;  // transactions/runner/note_room.h
};

script::Outcome aborted(std::string reason);
ScriptEnd timeout_end();

struct ScriptEffects {
  script::Outcome outcome;
  std::vector<script::Workspace::Write> writes;
};
ScriptStore::World store_of(const ScriptRunner& runner, const ScriptCall& call,
                            ScriptAttempts attempts);
Result<ScriptEffects> evaluate_script(Suspend s, const ScriptRunner& runner, const ScriptCall& call,
                                      ScriptStore& store);
// Moves the writes into the attempts.
void put_writes(Suspend s, const ScriptRunner& runner, ScriptAttempts attempts,
                std::vector<script::Workspace::Write> writes);
// The response of a script that has failed with that error, and has had no effect in this run.
Response failed_script(const ScriptRunner& runner, const ScriptCall& call, Error error);

}  // namespace kahuna::node
