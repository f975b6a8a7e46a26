// The part of `kahuna import` for a snapshot of etcd.
#pragma once

#include "kahuna/cli/calls/calls.h"

namespace kahuna::cli {

struct EtcdImportOptions {
  bool is_dry = false;
  bool skips_hash_check = false;  // the file may be member/snap/db
  bool drops_users = false;
};

// Loads the file's keys with their revisions, its leases and its users into an empty keyspace. Returns the exit status.
int import_etcd_snapshot(World& world, const ConnectOptions& connect, std::string_view file,
                         const std::string& keyspace, EtcdImportOptions options);

}  // namespace kahuna::cli
