// Runs a plan, a transaction of conditions and steps, that does not fit one log entry.
#pragma once

#include "kahuna/node/transactions/runner/runner.h"

namespace kahuna::node {

struct Uploaded;

// Of a valid `commit`.
bool is_plan(const Request& request);
void run_plan(Runner& runner, Time now, Call&& call);
void run_plan(Runner& runner, Time now, Call&& call, std::shared_ptr<const Uploaded> pieces);

}  // namespace kahuna::node
