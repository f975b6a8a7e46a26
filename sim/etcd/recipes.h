// The usual sequences of requests of etcd's clients: resumed watches, locks and elections. Each
// sequence lives in the callbacks of its Caller.
#pragma once

#include "sim/etcd/caller.h"

namespace kahuna::sim::etcd {

// Watches over so many connections in turn, and resumes on each where the last has ended. After a compaction it lists the
// keys and watches from there.
void follow(Caller& caller, Watch watch, uint64_t connections, RandomStream random);

// Takes a lease, waits for a lock or an election, holds it for a while, and releases it or lets it expire.
// `done` runs at the end, also after a failure.
void compete(Caller& caller, uint64_t arrival, RandomStream random, std::function<void()> done);

// Tries a node after healing: a lease, a lock, a revocation, and a watch that must show it.
enum class Health : uint8_t { kUnreachable, kStuck, kHealthy };
void check_health(Caller& caller, std::function<void(Health)> done);

}  // namespace kahuna::sim::etcd
