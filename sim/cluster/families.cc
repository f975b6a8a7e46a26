#include <vector>

#include "sim/contention/workload.h"
#include "sim/etcd/workload.h"
#include "sim/frontends/http/workload.h"
#include "sim/frontends/redis/workload.h"
#include "sim/models/workload.h"
#include "sim/records/workload.h"
#include "sim/workloads/family.h"
#include "sim/workloads/native_families.h"

namespace kahuna::sim {

std::span<const Family* const> families() {
  static const std::vector all = [] {
    std::vector<const Family*> each{counters_family(), snapshots_family(), listings_family(),
                                    locks_family(), watches_family()};
    each.insert(each.end(), records::presets().begin(), records::presets().end());
    each.insert(each.end(), transaction_families().begin(), transaction_families().end());
    each.insert(each.end(), script_families().begin(), script_families().end());
    each.push_back(models_family());
    each.insert(each.end(), {http::rest_family(), http::grpc_family()});
    each.push_back(backups_family());
    each.push_back(etcd::family());
    each.push_back(redis::family());
    each.push_back(usage_family());
    each.push_back(greedy_family());
    each.push_back(records::family());
    each.push_back(contention::family());
    each.push_back(invoices_family());
    return each;
  }();
  return all;
}

std::optional<Operation> family_operation_named(std::string_view name) {
  for (const Family* family : families())
    if (const auto operation = family->operation_named(name)) return operation;
  return std::nullopt;
}

}  // namespace kahuna::sim
