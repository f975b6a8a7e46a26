// The errors of etcd's protocol. Clients compare their texts, so the texts must stay as they are.
#pragma once

#include <cstdint>
#include <expected>

#include "kahuna/keyspace/messages.h"
#include "net/codec/grpc/responder.h"

namespace kahuna::gateway::etcd {

using grpc::Code;

struct Failure {
  Code code;
  std::string text;
  enum class Kind : uint8_t { kOther, kLeaderChanged, kTimedOut } kind = Kind::kOther;
};
template <class T = void>
using Outcome = std::expected<T, Failure>;

inline const Failure kNoLeader{Code::kUnavailable, "etcdserver: no leader"};
inline const Failure kLeaderChanged{Code::kUnavailable, "etcdserver: leader changed",
                                    Failure::Kind::kLeaderChanged};
// The only failure after which a write may have happened.
inline const Failure kTimedOut{Code::kUnavailable, "etcdserver: request timed out",
                               Failure::Kind::kTimedOut};
inline const Failure kStopped{Code::kUnavailable, "etcdserver: server stopped"};
inline const Failure kNoSpace{Code::kResourceExhausted,
                              "etcdserver: mvcc: database space exceeded"};
inline const Failure kPermissionDenied{Code::kPermissionDenied, "etcdserver: permission denied"};
inline const Failure kNoUser{Code::kInvalidArgument, "etcdserver: user name is empty"};
inline const Failure kInvalidToken{Code::kUnauthenticated, "etcdserver: invalid auth token"};
inline const Failure kTooManyRequests{Code::kResourceExhausted, "etcdserver: too many requests"};

Failure failure_of(keyspace::Refusal refusal);
Failure failure_of(const Error& error);
// The failure for a reply that was not served.
Failure failure_of(const Result<keyspace::Reply>& reply);

// Another attempt may succeed.
inline bool is_transient(const Failure& failure) {
  return failure.code == Code::kUnavailable || failure.code == Code::kResourceExhausted;
}
inline bool is_served(const Result<keyspace::Reply>& reply) {
  return reply && reply->refusal == keyspace::Refusal::kNone;
}
inline bool is_refused(const Result<keyspace::Reply>& reply, keyspace::Refusal refusal) {
  return reply && reply->refusal == refusal;
}

}  // namespace kahuna::gateway::etcd
