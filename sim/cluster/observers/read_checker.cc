#include "sim/cluster/observers/read_checker.h"

#include <fmt/core.h>

#include "kahuna/partition/state/keyspaces.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::sim {
namespace {

// The others promise less: a snapshot, a serializable range of etcd, a read that its commit
// validates, and the wait of a watch.
bool is_confirmed(const node::ReadRequest& request) {
  const partition::Query& query = request.query;
  const bool is_of_a_commit =
      (query.kind == partition::kTxnRead || query.kind == partition::kTxnCheck) && query.limit == 0;
  return query.at == kLatest && !request.is_local && !is_of_a_commit &&
         query.kind != partition::kKeyspaceAwait;
}

}  // namespace

void ReadChecker::on_read(size_t node, const node::ReadRequest& request, uint64_t token) {
  const std::tuple key{node, request.partition, token};
  needed_.erase(key);  // of an earlier boot
  if (!is_confirmed(request)) return;
  const raft::Confirmation& by = request.confirmation;
  needed_[key] = by.follower && by.group == request.partition
                     ? confirmed_[{by.follower.node, by.group, by.term}]
                     : applies_.highest(request.partition);
}

std::optional<std::string> ReadChecker::on_read_end(size_t node, PartitionId group, uint64_t token,
                                                    std::optional<Index> applied) {
  const auto needed = needed_.extract({node, group, token});
  if (!needed || !applied || *applied >= needed.mapped()) return std::nullopt;
  return fmt::format(
      "n{} answers a read of partition {} at index {}, but index {} was applied before it arrived",
      node + 1, group.value(), applied->value(), needed.mapped().value());
}

}  // namespace kahuna::sim
