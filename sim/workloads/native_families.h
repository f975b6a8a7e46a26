// The families that use the native client library. Each has its own source file in this folder.
#pragma once

#include "sim/workloads/family.h"

namespace kahuna::sim {

const Family* backups_family();
const Family* usage_family();
const Family* counters_family();
const Family* greedy_family();
const Family* invoices_family();
const Family* listings_family();
const Family* locks_family();
const Family* snapshots_family();
const Family* watches_family();
std::span<const Family* const> script_families();       // `scripts` and `turns`
std::span<const Family* const> transaction_families();  // `bank`, `append` and the others

// Whether all nodes may have lost some events of this run: by eviction, or with a disk or a member.
bool may_have_lost_events();

}  // namespace kahuna::sim
