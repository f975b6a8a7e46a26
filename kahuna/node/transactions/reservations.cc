#include "kahuna/node/transactions/reservations.h"

#include <algorithm>

#include "kahuna/node/transactions/txn_locks.h"
#include "kahuna/node/transactions/txn_messages.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

Response reserve(TxnLocks& locks, const Request& request, Time now) {
  const auto body = Body<txn::Reserve>::read(request.command.body);
  if (!body) return {.error = {ErrorCode::kInvalid, "the reservation is malformed"}};
  const txn::Reserve& wanted = **body;
  const Timestamp age(wanted.age());
  if (wanted.lasts_ms() == 0 || !wanted.hashes()) {
    locks.end_wide(request.partition, automatic_owner(age));
    return {.answer = Answer::kFound};
  }
  const Duration lasts = Duration::millis(wanted.lasts_ms());
  WideLock lock{.kind = LockKind::kReservation,
                .age = age,
                .positions = {{wanted.hashes()->begin(), wanted.hashes()->end()}},
                .until = now + lasts,
                .lasts = lasts,
                .renewed_until_max = now + LockTable::kRenewedMax};
  for (const txn::Read* range : all(wanted.ranges()))
    lock.positions.ranges.emplace_back(view_of(range->from()), view_of(range->to()));
  locks.hold_wide(request.partition, automatic_owner(age), std::move(lock));
  return {.answer = Answer::kFound};
}

// The replica then serves the request, and notices any write that passes (ordering/read_barriers.h).
void delay_writes(TxnLocks& locks, const Request& request, Time now) {
  const auto body = Body<txn::Barrier>::read(request.command.body);
  if (!body || !(*body)->id()) return;
  const txn::Barrier& barrier = **body;
  const LockOwner owner{barrier.id()->client(), barrier.id()->sequence()};
  if (barrier.lowers())
    return locks.end_wide(request.partition, owner, Duration::millis(barrier.linger_ms()));
  WideLock lock{.kind = LockKind::kBarrier, .until = now + kBarrierLasts};
  for (const txn::Read* read : all(barrier.reads()))
    lock.positions.add(view_of(read->from()), view_of(read->to()));
  std::ranges::sort(lock.positions.hashes);
  locks.hold_wide(request.partition, owner, std::move(lock));
}

std::optional<Response> serve_snapshot_barrier(SnapshotBarrier& barrier, const Request& request,
                                               bool leads) {
  const auto body = Body<txn::Barrier>::read(request.command.body);
  if (!body || !(*body)->id())
    return Response{.error = {ErrorCode::kInvalid, "the barrier is malformed"}};
  const uint64_t snapshot = (*body)->id()->client();
  const bool lowers = (*body)->lowers();
  if (!lowers && leads) barrier.raise(snapshot, request.partition);
  if (lowers ? barrier.lower(snapshot, request.partition) : leads) return std::nullopt;
  return Response{.error = {ErrorCode::kUnavailable, "the barrier does not stand at this node"}};
}

}  // namespace

Request ReservedKeys::request(PartitionId partition, Timestamp age, Duration lasts) const {
  std::string body = make_body([&](auto& builder) {
    if (lasts == Duration()) return txn::CreateReserve(builder, age.value());
    std::vector<flatbuffers::Offset<txn::Read>> list;
    for (const auto& range : ranges) {
      const auto from = bytes_in(builder, range.first), to = bytes_in(builder, range.second);
      list.push_back(txn::CreateRead(builder, from, to));
    }
    const auto its_hashes = builder.CreateVector(hashes);
    return txn::CreateReserve(builder, age.value(), static_cast<uint32_t>(lasts.millis()),
                              its_hashes, builder.CreateVector(list));
  });
  Request request = txn_request(partition::kTxnReserve, {}, {}, std::move(body));
  request.partition = partition;
  request.regroups = true;
  return request;
}

void serve_wide_locks(Clock& clock, Service& service, TxnLocks& locks, SnapshotBarrier& snapshots) {
  service.handlers().add(partition::kTxnReserve, {.serve = [&](Call&& call) {
                           call.done(reserve(locks, call.request, clock.now()));
                         }});
  const auto barrier = [&](const Request& request, PartitionId id) -> std::optional<Response> {
    if (request.limit == kOfSnapshot)
      return serve_snapshot_barrier(snapshots, request, service.view().leads(id));
    if (service.view().leads(id)) delay_writes(locks, request, clock.now());
    return std::nullopt;
  };
  service.handlers().add(partition::kTxnBarrier, {.effect = Effect::kControls, .check = barrier});
}

}  // namespace kahuna::node
