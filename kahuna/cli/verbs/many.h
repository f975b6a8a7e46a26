// `put`, `get`, `exists` and `delete` of several keys at once, or of all keys with a prefix.
#pragma once

#include "kahuna/cli/calls/world.h"
#include "kahuna/cli/options.h"

namespace kahuna::cli {

int run_many(World& world, const ConnectOptions& connect, const PutOptions& options);
int run_many(World& world, const ConnectOptions& connect, const GetOptions& options);
int run_many(World& world, const ConnectOptions& connect, const ExistsOptions& options);
int run_many(World& world, const ConnectOptions& connect, const DeleteOptions& options);

}  // namespace kahuna::cli
