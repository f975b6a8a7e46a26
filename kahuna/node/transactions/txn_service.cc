#include "kahuna/node/transactions/txn_service.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/reshape.h"
#include "schemas/body.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

TxnService::TxnService(Host& host, Fibers& fibers, Service& service, Router& router,
                       Timestamps& timestamps, const partition::Map& map, size_t bytes_max)
    : map_(map),
      messages_(host, router),
      intents_(host, fibers, messages_),
      coordinator_(host, fibers, service, router, timestamps, messages_, map, bytes_max),
      locks_(
          host, [&map](std::string_view position) { return map.owner_of(position).id; },
          [&service](PartitionId id) { return service.leads(id); }) {
  service.links().barrier = this;
  const auto lock = [this](Call&& call) {
    locks_.serve(std::move(call.request), std::move(call.done));
  };
  const auto coordinate = [this](Call&& call) {
    coordinator_.serve(std::move(call.request), std::move(call.done));
  };
  const auto check = [this](const Request& request, PartitionId id) {
    return refuse_split_ephemeral(request, id);
  };
  // One log entry carries out a transaction that writes in a single partition.
  const auto needs_coordinator = [this](const Request& request, PartitionId id) {
    if (request.ephemeral) return false;
    return !is_single_partition(request, id) ||
           (request.kind() == partition::kCommit && partition::only_reads(request.command.body));
  };
  Handlers& handlers = service.handlers();
  handlers.add(partition::kTxnLock, {.serve = lock});
  handlers.add(partition::kTxnUnlock, {.serve = lock});
  handlers.add(partition::kTxnConfirm, {.serve = coordinate});
  for (const partition::CommandKind kind : {partition::kCommit, partition::kTxnRead})
    handlers.add(kind, {.check = check, .accepts = needs_coordinator, .serve = coordinate});
}

bool TxnService::is_single_partition(const Request& request, PartitionId partition) const {
  const auto lies_in =
      request.kind() == partition::kCommit ? partition::lies_in : partition::earlier_reads_lie_in;
  const partition::Descriptor& owner = *map_.find(partition);
  return request.ephemeral ? lies_in(partition::whole_spaces(owner), request.command.body)
                           : lies_in(owner, request.command.body);
}

std::optional<Response> TxnService::refuse_split_ephemeral(const Request& request,
                                                           PartitionId partition) const {
  if (!request.ephemeral || is_single_partition(request, partition)) return std::nullopt;
  if (request.kind() == partition::kCommit)
    return Response{.error = {ErrorCode::kInvalid, std::string(kEphemeralKeysApart)}};
  // A split has separated the buckets of a script. The script starts again, as after a conflict.
  const auto conflict = [](auto& builder) { return txn::CreateChecked(builder, /*holds=*/false); };
  return Response{.answer = Answer::kFound, .body = make_body(conflict)};
}

bool TxnService::passes(PartitionId partition, const partition::Command& command, bool ephemeral) {
  if (!ephemeral) return locks_.passes(partition, command);
  if (command.kind != partition::kCommit)
    return locks_.passes(partition, TxnLocks::ephemeral_write(command.key));
  return std::ranges::all_of(
      TxnLocks::ephemeral_writes(command),
      [&](const partition::Command& write) { return locks_.passes(partition, write); });
}

}  // namespace kahuna::node
