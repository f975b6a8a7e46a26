// The part of `kahuna import` for a snapshot of etcd.
#pragma once

#include "kahuna/cli/calls/calls.h"

namespace kahuna::cli {

// Loads the file's keys with their revisions, and its leases, into an empty keyspace. Returns the exit status.
int import_etcd_snapshot(World& world, const ConnectOptions& connect, std::string_view file,
                         const std::string& keyspace, bool is_dry);

}  // namespace kahuna::cli
