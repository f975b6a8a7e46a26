#include <utility>

#include "kahuna/gateway/compat/parts.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/state/kinds.h"
#include "schemas/body.h"
#include "schemas/locks_generated.h"
#include "schemas/tables.h"

namespace kahuna::gateway::compat {
namespace {

using node::Answer;

constexpr partition::CommandKind kRenew = partition::kind_of(partition::RequestKind::LockRenew);

node::Request request_of(partition::CommandKind kind, const Lock& lock) {
  node::Request request;
  request.command.kind = kind;
  request.command.key = std::string(partition::kLockPrefix) + lock.resource;
  request.ephemeral = lock.ephemeral;
  return request;
}

std::string owner_body(const std::string& owner, int64_t ttl_ms) {
  return make_body([&](auto& builder) {
    const auto bytes = bytes_in(builder, owner);
    return locks::CreateOwner(builder, bytes, static_cast<uint64_t>(ttl_ms));
  });
}

LockType type_of_lock(const Error& error) {
  return LockType(uint8_t(type_of(error, /*writes=*/true)));  // the numbers of errors are the same
}

}  // namespace

LockReply acquire_lock(Cluster& cluster, Suspend s, const Lock& lock) {
  if (lock.resource.empty() || lock.owner.empty() || lock.expires_ms <= 0)
    return {.type = LockType::kInvalidInput};
  node::Request request = request_of(partition::kLock, lock);
  request.command.body = make_body([&](auto& builder) {
    const auto owner = bytes_in(builder, lock.owner);
    return locks::CreateAcquire(builder, owner, static_cast<uint64_t>(lock.expires_ms));
  });
  const node::Response response = cluster.call(s, std::move(request));
  if (!response.ok()) return {.type = type_of_lock(response.error)};
  if (response.answer != Answer::kDone) return {.type = LockType::kBusy};
  return {.type = LockType::kLocked, .token = response.revision.value()};
}

LockReply renew_lock(Cluster& cluster, Suspend s, const Lock& lock) {
  if (lock.resource.empty() || lock.owner.empty() || lock.expires_ms <= 0)
    return {.type = LockType::kInvalidInput};
  node::Request request = request_of(kRenew, lock);
  request.command.body = owner_body(lock.owner, lock.expires_ms);
  const node::Response response = cluster.call(s, std::move(request));
  if (!response.ok()) return {.type = type_of_lock(response.error)};
  if (response.answer == Answer::kNotFound) return {.type = LockType::kDoesNotExist};
  if (response.answer != Answer::kDone) return {.type = LockType::kInvalidOwner};
  return {.type = LockType::kExtended, .token = response.revision.value()};
}

LockReply release_lock(Cluster& cluster, Suspend s, const Lock& lock) {
  if (lock.resource.empty() || lock.owner.empty()) return {.type = LockType::kInvalidInput};
  node::Request request = request_of(partition::kUnlock, lock);
  request.command.body = owner_body(lock.owner, 0);
  const node::Response response = cluster.call(s, std::move(request));
  if (!response.ok()) return {.type = type_of_lock(response.error)};
  if (response.answer == Answer::kNotFound) return {.type = LockType::kDoesNotExist};
  return {.type = response.answer == Answer::kDone ? LockType::kUnlocked : LockType::kInvalidOwner};
}

LockReply show_lock(Cluster& cluster, Suspend s, const Lock& lock) {
  if (lock.resource.empty()) return {.type = LockType::kInvalidInput};
  const node::Response response = cluster.call(s, request_of(partition::kLockShow, lock));
  if (!response.ok()) return {.type = type_of_lock(response.error)};
  const auto held = Body<locks::Held>::read(response.body);
  if (!held || !(*held)->holders() || (*held)->holders()->size() == 0)
    return {.type = LockType::kDoesNotExist};
  const locks::Holder& holder = *(*held)->holders()->Get(0);
  return {.type = LockType::kGot,
          .token = holder.token(),
          .owner = std::string(view_of(holder.owner())),
          .expires = cluster.expiry(holder.left_ms())};
}

}  // namespace kahuna::gateway::compat
