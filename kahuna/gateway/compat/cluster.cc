#include "kahuna/gateway/compat/cluster.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/loops/status.h"

namespace kahuna::gateway::compat {

Result<Timestamp> Cluster::now(Suspend s) {
  node::Request request;
  request.command.kind = node::kTimestampRequest;
  node::Response response = call(s, std::move(request));
  if (!response.ok()) return fail(std::move(response.error));
  return response.version;
}

node::NodeStatus Cluster::status(Suspend s) {
  return await<node::NodeStatus>(s, [&](auto done) {
    service.collect_status(
        [done = std::move(done)](const node::NodeStatus& own) mutable { done(own); });
  });
}

Result<Timestamp> Cluster::snapshot_at(Suspend s, const Moment& at) {
  if (!at) return kLatest;
  constexpr int64_t kMillisMax = int64_t{1} << 47;
  const auto millis = static_cast<uint64_t>(std::clamp<int64_t>(at.ms, 0, kMillisMax));
  const Timestamp wanted(txn::timestamp_of(millis).value() |
                         std::min<uint32_t>(at.counter, 0xfffe));
  if (wanted <= service.view().marks().version) return wanted;
  ASSIGN_OR_RETURN(const Timestamp newest, now(s));
  return std::min(wanted, newest);
}

Type type_of(const Error& error, bool writes) {
  switch (error.code) {
    case ErrorCode::kInvalid:
    case ErrorCode::kTooLarge: return Type::kInvalidInput;
    case ErrorCode::kTooOld: return writes ? Type::kErrored : Type::kDoesNotExist;
    default: break;
  }
  const bool may_have_happened = writes && did_it_happen(error.code) == Happened::kUnknown;
  if (may_have_happened) return Type::kErrored;
  return may_retry(error.code) == Retry::kNever ? Type::kErrored : Type::kRetry;
}

}  // namespace kahuna::gateway::compat
