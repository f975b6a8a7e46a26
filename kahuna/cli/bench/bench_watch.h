// 'kahuna bench --workload watch': many clients watch the same keys while one writes them.
#pragma once

#include "kahuna/cli/bench/options.h"
#include "kahuna/cli/calls/world.h"

namespace kahuna::cli {

int run_watch_bench(World& world, const ConnectOptions& connect, const BenchOptions& options);

}  // namespace kahuna::cli
