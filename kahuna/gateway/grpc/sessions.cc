// KeyValuer: interactive transactions, their locks on keys, and snapshot holds.
#include "kahuna/gateway/compat/history.h"
#include "kahuna/gateway/grpc/entries.h"
#include "kahuna/gateway/grpc/method.h"

namespace kahuna::gateway::grpc {
namespace {

using compat::LockKeys;
using compat::Operations;
using compat::Type;

std::string begin(Suspend s, Operations& operations, const Fields& request) {
  const compat::Begin begin{.coordinator_key = request.text(1),
                            .timeout_ms = request.small(3),
                            .is_optimistic = request.flag(2),
                            .only_durable = request.flag(7),
                            .validates_reads = request.flag(6),
                            .at = read_moment(request, 8)};
  compat::Moment session;
  const compat::End begun = operations.begin(s, begin, session);
  Writer reply;
  reply.number(2, number_of(begun.type)).moment(3, session);
  return reply.text(6, begun.type == Type::kSet ? begin.coordinator_key : "").take();
}

compat::SessionRef read_session(const Fields& request) {
  return {.session = read_moment(request, 2), .coordinator_key = request.text(1)};
}

std::string commit(Suspend s, Operations& operations, const Fields& request) {
  const compat::End end = operations.commit(s, read_session(request), request.text(5));
  Writer reply;
  return reply.number(2, number_of(end.type)).text(3, end.anchor).moment(6, end.committed).take();
}

std::string roll_back(Suspend s, Operations& operations, const Fields& request) {
  const compat::End end = operations.roll_back(s, read_session(request), request.text(5));
  return Writer().number(2, number_of(end.type)).take();
}

std::string lock(Suspend s, Operations& operations, const LockKeys& lock) {
  const compat::Held held = operations.lock_keys(s, lock);
  return Writer().number(2, number_of(held.type)).moment(3, held.holder).take();
}

std::string unlock(Suspend s, Operations& operations, const LockKeys& lock) {
  return Writer().number(2, number_of(operations.unlock_keys(s, lock))).take();
}

LockKeys read_lock(const Fields& request, LockKeys::What what) {
  return {.what = what,
          .bounds = {.prefix = request.text(4)},
          .expires_ms = request.small(5),
          .ephemeral = is_ephemeral(request, 6),
          .within = read_within(request, {.operation = 7})};
}
LockKeys read_unlock(const Fields& request, LockKeys::What what) {
  return {.what = what,
          .bounds = {.prefix = request.text(4)},
          .ephemeral = is_ephemeral(request, 5),
          .within = read_within(request, {})};
}

std::string lock_key(Suspend s, Operations& operations, const Fields& request) {
  return lock(s, operations, read_lock(request, LockKeys::What::kKey));
}
std::string lock_prefix(Suspend s, Operations& operations, const Fields& request) {
  return lock(s, operations, read_lock(request, LockKeys::What::kPrefix));
}
std::string lock_range(Suspend s, Operations& operations, const Fields& request) {
  return lock(s, operations,
              {.what = LockKeys::What::kRange,
               .bounds = read_bounds(request),
               .shared = request.flag(11),
               .expires_ms = request.small(9),
               .ephemeral = is_ephemeral(request, 10),
               .within = read_within(request, {.operation = 12})});
}

std::string unlock_key(Suspend s, Operations& operations, const Fields& request) {
  return unlock(s, operations, read_unlock(request, LockKeys::What::kKey));
}
std::string unlock_prefix(Suspend s, Operations& operations, const Fields& request) {
  return unlock(s, operations, read_unlock(request, LockKeys::What::kPrefix));
}
std::string unlock_range(Suspend s, Operations& operations, const Fields& request) {
  return unlock(s, operations,
                {.what = LockKeys::What::kRange,
                 .bounds = read_bounds(request),
                 .ephemeral = is_ephemeral(request, 9),
                 .within = read_within(request, {})});
}

std::string hold(Suspend s, Operations& operations, const Fields& request) {
  const compat::Hold hold =
      operations.hold(s, request.text(1), read_moment(request, 2), request.small(5));
  return Writer().number(1, number_of(hold.type)).text(2, hold.id).moment(3, hold.expires).take();
}
std::string renew_hold(Suspend s, Operations& operations, const Fields& request) {
  const compat::Hold hold = operations.renew_hold(s, request.text(1), request.small(2));
  return Writer().number(1, number_of(hold.type)).moment(2, hold.expires).take();
}
std::string release_hold(Suspend s, Operations& operations, const Fields& request) {
  return Writer().number(1, number_of(operations.release_hold(s, request.text(1)).type)).take();
}
std::string snapshot_floor(Suspend s, Operations& operations, const Fields&) {
  const compat::Floor floor = operations.floor(s);
  return Writer()
      .moment(1, floor.floor)
      .number(4, floor.holds)
      .number(5, number_of(floor.type))
      .take();
}

std::string hold_history(Suspend s, Operations& operations, const Fields& request) {
  compat::HistoryCommand command{
      .what = static_cast<compat::HistoryCommand::What>(request.small(1)),
      .holder = request.text(2),
      .partitions = request.numbers(3),
      .at = read_moment(request, 4),
      .lease_ms = request.small(7)};
  for (const std::string_view id : request.all(8)) command.ids.emplace_back(id);
  const compat::HistoryReply held = operations.hold_history(s, command);
  Writer reply;
  reply.number(1, number_of(held.type));
  for (const compat::HistoryHold& hold : held.holds)
    reply.message(2, Writer()
                         .text(1, hold.id)
                         .text(2, hold.holder)
                         .number(3, hold.partition)
                         .moment(4, hold.at)
                         .moment(7, hold.expires)
                         .take());
  return reply.take();
}

constexpr Method kSessionMethods[] = {
    {"TryAcquireExclusiveLock", lock_key, {8, 10}},
    {"StartTransaction", begin, {11, 13}},
    {"CommitTransaction", commit, {12, 14}},
    {"RollbackTransaction", roll_back, {13, 15}},
    {"TryAcquireExclusivePrefixLock", lock_prefix},
    {"TryAcquireExclusiveRangeLock", lock_range},
    {"TryReleaseExclusiveLock", unlock_key},
    {"TryReleaseExclusivePrefixLock", unlock_prefix},
    {"TryReleaseExclusiveRangeLock", unlock_range},
    {"AcquireSnapshotHold", hold},
    {"RenewSnapshotHold", renew_hold},
    {"ReleaseSnapshotHold", release_hold},
    {"GetSnapshotFloor", snapshot_floor},
    {"HistoryHold", hold_history},
};

}  // namespace

std::span<const Method> session_methods() {
  return kSessionMethods;
}

}  // namespace kahuna::gateway::grpc
