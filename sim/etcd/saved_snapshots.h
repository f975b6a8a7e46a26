// The call Snapshot, and the check of its file.
#pragma once

#include "sim/etcd/caller.h"
#include "sim/etcd/keyspace_history.h"

namespace kahuna::sim::etcd {

// Adds the file to the transcript if it arrives whole.
void save_snapshot(Caller& caller);
// Empty: the file names a revision that is not stale, and has each pair of that revision.
std::string flaw_of_snapshot(const SavedSnapshot& snapshot, const KeyspaceHistory& past);

}  // namespace kahuna::sim::etcd
