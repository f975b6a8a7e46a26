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
  bool may_extend = false;        // SCR7
};

struct ScriptRunner {
  Host& host;
  const Clock& agreed_clock;
  RouterSender &durable, &ephemeral;
  script::Memory& memory;
  std::function<Timestamp()> observed;
  // A timestamp that is issued after this call.
  std::function<void(Callback<void(Timestamp)>)> request_time;
  Time deadline;
  SemanticLevel level;                // the cluster's
  size_t noted_commit_bytes_max = 0;  // transactions/note_room.h
};

// --- the steps of a run ---

struct ScriptEffects {
  script::Outcome outcome;
  std::vector<script::Workspace::Write> writes;
};
ScriptStore::World store_of(const ScriptRunner& runner, const ScriptCall& call,
                            txn::Attempt& attempt);
Result<ScriptEffects> evaluate_script(Suspend s, const ScriptRunner& runner, const ScriptCall& call,
                                      ScriptStore& store);
void put_write(txn::Attempt& attempt, const script::Workspace::Write& write, SemanticLevel level);
// Moves the writes of one kind of keys into the attempt, and returns the others.
std::vector<script::Workspace::Write> put_writes(Suspend s, const ScriptRunner& runner,
                                                 txn::Attempt& attempt,
                                                 std::vector<script::Workspace::Write> writes,
                                                 bool ephemeral);
// Writes ephemeral keys after the commit, each bucket atomically. Reads there are not validated, and
// a crash of this node loses the remaining writes.
void put_behind(Suspend s, const ScriptRunner& runner,
                const std::vector<script::Workspace::Write>& writes);

// All steps, under the client's id. The client runs the script again after a conflict.
Response run_script(Suspend s, const ScriptRunner& runner, const ScriptCall& call);

}  // namespace kahuna::node
