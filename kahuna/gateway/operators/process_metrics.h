// The metrics of the process, of scheduled backups and of quotas.
#pragma once

#include "kahuna/gateway/operators/exposition.h"
#include "kahuna/node/api/meter.h"
#include "kahuna/node/api/quotas.h"
#include "kahuna/node/loops/status.h"

namespace kahuna::gateway::operators {

// Under the names of Prometheus' client libraries.
void add_process(Exposition& out, const node::ProcessFigures& process);
// Adds nothing without a schedule.
void add_backups(Exposition& out, const node::NodeStatus& status);
void add_quotas(Exposition& out, const node::Quotas& quotas);

}  // namespace kahuna::gateway::operators
