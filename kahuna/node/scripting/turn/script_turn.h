// Runs a script whose keys lie in one partition in one turn of the leader's loop, so that no write comes between its
// reads. Writes of ephemeral keys happen in the same turn. Other writes become a commit, which validates the
// revisions that the script has read.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kahuna/partition/state/kinds.h"
#include "kahuna/script/settings.h"
#include "runtime/time.h"
#include "runtime/work_budget.h"

namespace kahuna::node {

struct ScriptTurn {
  // How often a script may continue after script::kStepsBetweenPauses.
  static constexpr int kPausesMax = 10;

  std::shared_ptr<const script::Program> program;
  std::vector<script::Parameter> parameters;
  script::Settings settings;
  std::string anchor;
  OperationId operation;
  Timestamp observed;
  WallTime wall;
  bool again = false;
  bool has_receipt = false;  // its commit has another id, so that the node can run it again
  size_t noted_commit_bytes_max = 0;  // a larger commit stores only the summary of a long note
  WorkBudget& budget;                 // of the leader's loop
};

// Of ephemeral keys. The reply's body is scripts::Ran. Its outcome is kNotSet if that is provisional, and kWaits if
// the script takes too long for one turn or meets an intent: then it has done nothing. `apply` carries out a commit.
Result<partition::Reply> run_in_turn(
    const ScriptTurn& turn, partition::StateMachine& state, LogTime now,
    const std::function<Result<partition::Reply>(const partition::Command&)>& apply);

// Of persistent keys. The answer's reply is as above, and its body that of the `commit` which is to follow; empty: the
// script has read nothing and writes nothing. `overdue` gets the keys that it has read after their deadlines.
Result<partition::Answer> plan_in_turn(const ScriptTurn& turn, partition::StateMachine& state,
                                       LogTime now, std::vector<partition::Mortal>& overdue);

}  // namespace kahuna::node
