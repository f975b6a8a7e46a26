#include "kahuna/node/admission/demand.h"

#include <algorithm>

#include "schemas/body.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

using partition::RequestKind;
using Type = Demand::Type;

constexpr size_t kWriteMicros = 12, kReadMicros = 3, kCommitMicros = 60, kPartitionMicros = 120;
constexpr size_t kWrittenBytesPerMicro = 128;
// The first bytes of a transaction count as many small keys, and the rest as large values.
constexpr size_t kKeyBytesMax = 16 << 10, kKeyBytesPerMicro = 16;
constexpr size_t kUsualPageItems = 100, kPageItemsMax = 1'000;
constexpr size_t kUrgentBytesMax = 4096;

Demand demand(Type type, size_t micros, size_t bytes) {
  constexpr size_t kMicrosMax = 1'000'000;
  micros += bytes / kWrittenBytesPerMicro;
  return {
      .type = type, .work_us = static_cast<uint32_t>(std::min(micros, kMicrosMax)), .bytes = bytes};
}

Demand compound(size_t bytes) {
  return demand(Type::kCompound,
                kCommitMicros + (std::min(bytes, kKeyBytesMax) / kKeyBytesPerMicro), bytes);
}

size_t page_items(const Request& request) {
  return request.limit == 0 ? kUsualPageItems : std::min<size_t>(request.limit, kPageItemsMax);
}

// One kind of request takes, renews and releases the locks of a transaction.
Type type_of_claim(std::string_view body) {
  const auto claims = Body<txn::Claims>::read(body);
  if (claims && (*claims)->renews()) return Type::kRenewal;
  return claims && (*claims)->releases() ? Type::kRelease : Type::kAcquire;
}

std::optional<Demand> by_kind(const Request& request, size_t partitions, size_t bytes) {
  const bool is_small = bytes <= kUrgentBytesMax;
  switch (static_cast<RequestKind>(request.kind())) {
    case RequestKind::LeaseRenew:
    case RequestKind::LockRenew:
      return demand(is_small ? Type::kRenewal : Type::kWrite, kWriteMicros, bytes);
    case RequestKind::LeaseRevoke:
    case RequestKind::Unlock:
    case RequestKind::TxnUnlock:
      return demand(is_small ? Type::kRelease : Type::kCompound, kWriteMicros, bytes);
    case RequestKind::Lock: return demand(Type::kAcquire, 2 * kWriteMicros, bytes);
    case RequestKind::TxnLock: return demand(Type::kAcquire, kWriteMicros, bytes);
    case RequestKind::TxnClaim:
      return demand(is_small ? type_of_claim(request.command.body) : Type::kAcquire, kWriteMicros,
                    bytes);
    case RequestKind::Commit:
    case RequestKind::TxnStage:
    case RequestKind::Script: return compound(bytes);
    case RequestKind::RedisRun:
    case RequestKind::RedisRead: {
      Demand commands = compound(bytes);
      commands.requests = std::max(request.limit, 1U);
      return commands;
    }
    // Most of these are served from a block in memory.
    case RequestKind::SequenceNext: return demand(Type::kCompound, kReadMicros, bytes);
    case RequestKind::List:
      return demand(Type::kPointRead, (kPartitionMicros * partitions) + (2 * page_items(request)),
                    bytes);
    case RequestKind::Scan:
    case RequestKind::Range:
      return demand(Type::kPointRead, kReadMicros + (page_items(request) / 2), bytes);
    case RequestKind::Dump: return demand(Type::kRangeRead, kCommitMicros, bytes);
    case RequestKind::KeyspaceWrite:
      return demand(request.is_release && is_small ? Type::kRelease : Type::kWrite, kWriteMicros,
                    bytes);
    case RequestKind::KeyspaceAwait: return std::nullopt;
    case RequestKind::KeyspaceRead:
      return demand(request.reads_range ? Type::kRangeRead : Type::kPointRead, 2 * kReadMicros,
                    bytes);
    default: break;
  }
  const partition::Kind* kind = partition::find_kind(request.kind());
  if (!kind) return std::nullopt;
  if (!kind->writes()) return demand(Type::kPointRead, kReadMicros, bytes);
  return demand(Type::kWrite, kWriteMicros, bytes);
}

}  // namespace

[[gnu::flatten]] std::optional<Demand> demand_of(const Request& request, size_t partitions) {
  const partition::Command& command = request.command;
  std::optional<Demand> found =
      by_kind(request, partitions, command.key.size() + command.value.size() + command.body.size());
  if (!found) return found;
  found->key = command.key;
  found->is_one_entry = (found->type == Type::kWrite || found->is_urgent()) && !request.ephemeral &&
                        request.kind() != partition::kTxnUnlock &&
                        request.kind() != partition::kTxnClaim;
  found->is_step = request.at < kFresh || request.age > kNoWait ||
                   request.kind() == partition::kCommit || request.kind() == partition::kTxnStage ||
                   request.kind() == partition::kTxnConfirm;
  return found;
}

Demand demand_of_batch(size_t commands, size_t arguments, size_t bytes) {
  constexpr size_t kArgumentMicros = 2;
  Demand batch = demand(Type::kCompound, kCommitMicros + (kArgumentMicros * arguments), bytes);
  batch.requests = static_cast<uint32_t>(commands);
  return batch;
}

bool is_urgent(const Request& request) {
  const std::optional<Demand> found = demand_of(request, 0);
  return found && found->is_urgent();
}

}  // namespace kahuna::node
