#include "kahuna/gateway/etcd/codec/failures.h"

#include "runtime/memory_budget.h"

namespace kahuna::gateway::etcd {

Failure failure_of(keyspace::Refusal refusal) {
  const auto etcd_error = [](const std::string& text, Code code = Code::kInvalidArgument) {
    return Failure{code, "etcdserver: " + text};
  };
  using enum keyspace::Refusal;
  switch (refusal) {
    case kEmptyKey: return etcd_error("key is not provided");
    case kKeyNotFound: return etcd_error("key not found");
    case kValueProvided: return etcd_error("value is provided");
    case kLeaseProvided: return etcd_error("lease is provided");
    case kTooManySteps: return etcd_error("too many operations in txn request");
    case kDuplicateKey: return etcd_error("duplicate key given in txn request");
    case kTooLarge: return etcd_error("request is too large");
    case kCompacted:
      return etcd_error("mvcc: required revision has been compacted", Code::kOutOfRange);
    case kFutureRevision:
      return etcd_error("mvcc: required revision is a future revision", Code::kOutOfRange);
    case kTooManySeconds: return etcd_error("too large lease TTL", Code::kOutOfRange);
    case kLeaseNotFound: return etcd_error("requested lease not found", Code::kNotFound);
    case kLeaseExists: return etcd_error("lease already exists", Code::kFailedPrecondition);
    case kUploadLost: return kLeaderChanged;
    case kReplyLost: return kTimedOut;
    case kBeingDestroyed:
      return {Code::kUnavailable, "kahuna: the keyspace is being deleted; try again"};
    case kNoKeyspace:
      return {Code::kFailedPrecondition,
              "kahuna: the keyspace was deleted; see: kahuna keyspace list"};
    default:
      return {Code::kInvalidArgument,
              "kahuna: the request is malformed, or has an unknown enum value"};
  }
}

Failure failure_of(const Error& error) {
  if (error.code == ErrorCode::kUnknown && is_beyond_memory_budget(error))
    return {
        Code::kUnknown,
        "kahuna: the keys were deleted, but their previous values are not returned: " + error.text};
  if (did_it_happen(error.code) == Happened::kUnknown) return kTimedOut;
  switch (error.code) {
    case ErrorCode::kOverloaded: return kTooManyRequests;
    case ErrorCode::kNoSpace: return kNoSpace;
    case ErrorCode::kTooLarge:
      return is_beyond_memory_budget(error)
                 ? Failure{Code::kResourceExhausted, "kahuna: " + error.text}
                 : failure_of(keyspace::Refusal::kTooLarge);
    case ErrorCode::kDenied: return kPermissionDenied;
    case ErrorCode::kUnauthenticated: return kNoUser;
    case ErrorCode::kInvalid:
    case ErrorCode::kVersion: return {Code::kFailedPrecondition, "kahuna: " + error.text};
    default: return kLeaderChanged;
  }
}

Failure failure_of(const Result<keyspace::Reply>& reply) {
  return reply ? failure_of(reply->refusal) : failure_of(reply.error());
}

}  // namespace kahuna::gateway::etcd
