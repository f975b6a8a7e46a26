#include "kahuna/node/transactions/txn_service.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/transactions/reservations.h"
#include "kahuna/node/transactions/runner/plans.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

TxnService::TxnService(Host& host, Fibers& fibers, Service& service, Router& router,
                       Timestamps& timestamps, const partition::Map& map, size_t bytes_max)
    : map_(map),
      messages_(host, router),
      intents_(host, fibers, messages_),
      locks_(host, service.activity(),
             {.owner_of = [&map](std::string_view position) { return map.owner_of(position).id; },
              .leads = [&service](PartitionId id) { return service.view().leads(id); },
              .now = [&service] { return service.view().marks().version; }}),
      coordinator_(host, fibers, service, router, timestamps, messages_, locks_, map, bytes_max),
      automatic_(fibers, service, timestamps, messages_, locks_),
      runner_(host, fibers, service, router, locks_),
      uploads_(host, service, bytes_max / 2,
               [this, &host](Call&& call, std::shared_ptr<const Uploaded> uploaded) {
                 if (uploaded && uploaded->is_plan)
                   return run_plan(runner_, host.clock->now(), std::move(call),
                                   std::move(uploaded));
                 coordinator_.commit(std::move(call), std::move(uploaded));
               }) {
  service.links().barrier = &writes_;
  service.links().new_age = [this] { return locks_.new_age(); };
  serve_wide_locks(*host.clock, service, locks_, timestamps.barrier());
  const auto lock = [this](Call&& call) {
    locks_.serve(std::move(call.request), std::move(call.done));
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
  const auto show_orphan = [this, &service](const Request& request,
                                            PartitionId id) -> std::optional<Response> {
    if (request.limit != kShowOrphan || !service.view().leads(id)) return std::nullopt;
    if (coordinator_.is_progressing(request.command.operation))
      return Response{.answer = Answer::kFound, .value = std::string(kProgressing)};
    const bool is_own = request.command.operation.client == coordinator_.client();
    return Response{.answer = Answer::kFound, .value = std::string(is_own ? "" : kOrphaned)};
  };
  Handlers& handlers = service.handlers();
  handlers.add(partition::kTxnShow, {.check = show_orphan});
  handlers.add(partition::kTxnLock, {.serve = lock});
  handlers.add(partition::kTxnUnlock, {.serve = lock});
  handlers.add(partition::kTxnConfirm,
               {.serve = std::bind_front(&Coordinator::confirm, &coordinator_)});
  handlers.add(partition::kCommit,
               {.check = check,
                .accepts =
                    [needs_coordinator, &service](const Request& request, PartitionId id) {
                      const bool is_spread =
                          Uploads::has_pieces(request) || needs_coordinator(request, id);
                      // Such a plan sends a commit for each of its attempts.
                      if (!is_spread || !is_plan(request)) ++service.activity().contention.attempts;
                      return is_spread;
                    },
                .serve =
                    [this, &service, &host](Call&& call) {
                      if (Uploads::has_pieces(call.request))
                        return uploads_.commit(std::move(call));
                      if (!is_plan(call.request)) return coordinator_.commit(std::move(call));
                      run_plan(runner_, host.clock->now(), std::move(call));
                    }});
  handlers.add(partition::kTxnRead,
               {.check = check,
                .accepts =
                    [this, needs_coordinator](const Request& request, PartitionId id) {
                      return automatic_.queues(request) || needs_coordinator(request, id);
                    },
                .serve =
                    [this](Call&& call) {
                      if (automatic_.queues(call.request)) return automatic_.serve(std::move(call));
                      coordinator_.read(std::move(call));
                    }});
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
  if (partition::properties_of(request.kind()).writes())
    return Response{.error = {ErrorCode::kInvalid, Reason::kEphemeralKeysApart,
                              std::string(kEphemeralKeysApart)}};
  // A split has separated the buckets of a script. The script starts again, as after a conflict.
  const auto conflict = [](auto& builder) { return txn::CreateChecked(builder, /*holds=*/false); };
  return Response{.answer = Answer::kFound, .body = make_body(conflict)};
}

}  // namespace kahuna::node
