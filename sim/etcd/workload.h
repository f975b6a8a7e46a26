// The workload `etcd`: clients of the keyspace `default`, through the nodes' etcd frontends. See README.md.
#pragma once

#include "sim/workloads/family.h"

namespace kahuna::sim::etcd {

const Family* family();
// The key that decides the partition of the list of keyspaces.
std::string directory_key();
// Draws the frontend's settings and gives the history a transcript. Does nothing in runs without this family.
void prepare(Spec& spec, WorkloadState& state);

}  // namespace kahuna::sim::etcd
