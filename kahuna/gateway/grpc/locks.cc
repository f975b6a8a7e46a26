// Locker.
#include "kahuna/gateway/grpc/entries.h"
#include "kahuna/gateway/grpc/method.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::grpc {
namespace {

using compat::LockReply;
using compat::LockType;
using compat::Operations;

// TryExtendLock has the same fields as TryLock.
compat::Lock read_lock(const Fields& request) {
  return {.resource = request.text(pb::TryLockRequest::kResource),
          .owner = request.text(pb::TryLockRequest::kOwner),
          .expires_ms = request.small(pb::TryLockRequest::kExpiresMs),
          .ephemeral = is_ephemeral(request, pb::TryLockRequest::kDurability)};
}

std::string written(const LockReply& reply) {
  return Writer()
      .number(pb::TryLockResponse::kType, static_cast<int64_t>(reply.type))
      .number(pb::TryLockResponse::kFencingToken, reply.token)
      .take();
}

std::string lock(Suspend s, Operations& operations, const Fields& request) {
  return written(operations.lock(s, read_lock(request)));
}

std::string extend_lock(Suspend s, Operations& operations, const Fields& request) {
  return written(operations.extend_lock(s, read_lock(request)));
}

std::string unlock(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::UnlockRequest;
  const compat::Lock lock{.resource = request.text(In::kResource),
                          .owner = request.text(In::kOwner),
                          .ephemeral = is_ephemeral(request, In::kDurability)};
  return Writer()
      .number(pb::UnlockResponse::kType, static_cast<int64_t>(operations.unlock(s, lock).type))
      .take();
}

std::string get_lock(Suspend s, Operations& operations, const Fields& request) {
  using Out = pb::GetLockResponse;
  const LockReply held =
      operations.get_lock(s, {.resource = request.text(pb::GetLockRequest::kResource),
                              .ephemeral = is_ephemeral(request, pb::GetLockRequest::kDurability)});
  Writer reply;
  reply.number(Out::kType, static_cast<int64_t>(held.type));
  if (held.type == LockType::kGot) reply.message(Out::kOwner, held.owner);
  return reply.moment(Out::kExpiresNode, held.expires)
      .number(Out::kFencingToken, held.token)
      .take();
}

using LockBatchType = pb::LockClientBatchType;
using LockEnvelope = pb::BatchClientLockRequest;
constexpr Method kLockMethods[] = {
    {"TryLock", lock, {LockBatchType::kTypeTryLock, LockEnvelope::kTryLock}},
    {.name = "TryExtendLock",
     .run = extend_lock,
     .in_batch = {LockBatchType::kTypeExtendLock, LockEnvelope::kExtendLock},
     .is_urgent = true},
    {.name = "Unlock",
     .run = unlock,
     .in_batch = {LockBatchType::kTypeUnlock, LockEnvelope::kUnlock},
     .is_urgent = true},
    {"GetLock", get_lock, {LockBatchType::kTypeGetLock, LockEnvelope::kGetLock}},
};

}  // namespace

std::span<const Method> lock_methods() {
  return kLockMethods;
}

}  // namespace kahuna::gateway::grpc
