#include "kahuna/gateway/redis/cluster/cluster.h"

#include <string_view>

#include "runtime/reason.h"

namespace kahuna::gateway::redis {

Reply reply_of(const Error& error) {
  if (did_it_happen(error.code) == Happened::kUnknown)
    return Reply::error("ERR outcome unknown: " + error.text);
  // Libraries recognise a full Redis by these words.
  if (error.code == ErrorCode::kTooLarge && error.reason == Reason::kQuota)
    return Reply::error("OOM command not allowed when used memory > 'maxmemory': " + error.text);
  if (error.reason == Reason::kReadOnly)
    return Reply::error("READONLY You can't write against a read only replica: " + error.text);
  switch (error.code) {
    case ErrorCode::kUnauthenticated:
      return Reply::error("NOAUTH Authentication required: " + error.text);
    case ErrorCode::kDenied: return Reply::error("NOPERM " + error.text);
    case ErrorCode::kOverloaded: return Reply::error("TRYAGAIN " + error.text);
    case ErrorCode::kNotLeader:
    case ErrorCode::kUnavailable:
    case ErrorCode::kTimeout:
    case ErrorCode::kWrongPartition:
    case ErrorCode::kClosed: return Reply::error("CLUSTERDOWN " + error.text);
    default: return Reply::error("ERR " + error.text);
  }
}

node::Ending ending_of(const Reply& reply) {
  if (reply.kind != Reply::Kind::kError) return node::Ending::kOk;
  if (reply.text.starts_with("ERR outcome unknown")) return node::Ending::kUnknown;
  for (const std::string_view again : {"CLUSTERDOWN", "TRYAGAIN", "LOADING"})
    if (reply.text.starts_with(again)) return node::Ending::kUnavailable;
  return node::Ending::kRefused;
}

}  // namespace kahuna::gateway::redis
