// Reads a snapshot of etcd, or the file member/snap/db of a stopped one (kahuna/keyspace/bolt.h).
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kahuna/accounts/accounts.h"
#include "kahuna/keyspace/messages.h"
#include "runtime/error.h"

namespace kahuna::cli {

// It points into the bytes of the file.
struct EtcdSnapshot {
  struct Change {
    std::string_view pair;  // etcd's KeyValue
    uint32_t order = 0;     // within its revision
  };
  int64_t revision = 1;
  std::map<std::string_view, Change> keys;  // the newest change of each key that exists
  std::map<int64_t, int64_t> leases;        // their seconds
  accounts::Accounts accounts;
  bool has_checksum = false;  // a saved snapshot has one, and member/snap/db has none
};

// The first bytes of a file decide it.
bool is_etcd_snapshot(std::string_view bytes);
// kInvalid names the damage.
Result<EtcdSnapshot> read_etcd_snapshot(std::string_view bytes);
// For a change of a snapshot that was read.
keyspace::Pair pair_of(const EtcdSnapshot::Change& change);

}  // namespace kahuna::cli
