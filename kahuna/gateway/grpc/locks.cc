// Locker.
#include "kahuna/gateway/grpc/entries.h"
#include "kahuna/gateway/grpc/method.h"
#include "runtime/probe.h"

namespace kahuna::gateway::grpc {
namespace {

using compat::LockReply;
using compat::LockType;
using compat::Operations;

compat::Lock read_lock(const Fields& request) {
  return {.resource = request.text(1),
          .owner = request.text(2),
          .expires_ms = request.small(3),
          .ephemeral = is_ephemeral(request, 4)};
}

std::string written(const LockReply& reply) {
  return Writer().number(2, static_cast<int64_t>(reply.type)).number(3, reply.token).take();
}

std::string lock(Suspend s, Operations& operations, const Fields& request) {
  return written(operations.lock(s, read_lock(request)));
}

std::string extend_lock(Suspend s, Operations& operations, const Fields& request) {
  return written(operations.extend_lock(s, read_lock(request)));
}

std::string unlock(Suspend s, Operations& operations, const Fields& request) {
  const compat::Lock lock{
      .resource = request.text(1),
      .owner = request.text(2),
      .ephemeral = is_ephemeral(request, MUTANT(grpc_unlock_misreads_durability) ? 4 : 3)};
  return Writer().number(2, static_cast<int64_t>(operations.unlock(s, lock).type)).take();
}

std::string get_lock(Suspend s, Operations& operations, const Fields& request) {
  const LockReply held =
      operations.get_lock(s, {.resource = request.text(1), .ephemeral = is_ephemeral(request, 2)});
  Writer reply;
  reply.number(2, static_cast<int64_t>(held.type));
  if (held.type == LockType::kGot) reply.message(3, held.owner);
  return reply.moment(4, held.expires).number(7, held.token).take();
}

constexpr Method kLockMethods[] = {
    {"TryLock", lock, {1, 3}},
    {"TryExtendLock", extend_lock, {2, 5}},
    {"Unlock", unlock, {3, 4}},
    {"GetLock", get_lock, {4, 6}},
};

}  // namespace

std::span<const Method> lock_methods() {
  return kLockMethods;
}

}  // namespace kahuna::gateway::grpc
