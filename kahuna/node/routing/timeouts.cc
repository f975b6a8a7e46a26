#include "kahuna/node/routing/timeouts.h"

#include <string>

#include "runtime/check.h"
#include "runtime/reason.h"

namespace kahuna::node {

Error timeout_error(Awaited awaited, bool writes, std::string_view node) {
  const std::string self = "node '" + std::string(node) + "'";
  const ErrorCode in_vain = writes ? ErrorCode::kUnknown : ErrorCode::kTimeout;
  switch (awaited) {
    case Awaited::kAdmission:
      return {ErrorCode::kOverloaded, Reason::kQueueTimeout,
              self +
                  " is overloaded, and the request has waited for too long; nothing was done. "
                  "Send fewer requests at a time"};
    case Awaited::kUserLimit:
      return {ErrorCode::kOverloaded, Reason::kQueueTimeout,
              "the user's rate limit has delayed the request for too long; nothing was done. "
              "Send less, or raise the limit with 'kahuna limit set'"};
    case Awaited::kElection:
      return {ErrorCode::kUnavailable, Reason::kNoLeader,
              "the key's partition was just split, and has no leader yet; nothing was done"};
    case Awaited::kTimestamp:
      return {ErrorCode::kTimeout,
              self + " got no timestamp in time; nothing was done. Is a majority up?"};
    case Awaited::kKeys:
      return {ErrorCode::kTimeout, Reason::kQueueTimeout,
              "other clients have held the request's keys until its deadline; nothing was done"};
    case Awaited::kMajority:
      return {in_vain, writes ? "the write was proposed but its outcome was not known in time"
                              : "leadership could not be confirmed in time; is a majority up?"};
    case Awaited::kLocalRead:
      return {ErrorCode::kOverloaded,
              self +
                  " did not finish the read in time: many keys are expiring at once, or its "
                  "disk is slow; try again"};
    case Awaited::kOtherNode:
      return {in_vain,
              self + " passed the request on to another node, which did not answer in time"};
    case Awaited::kHandler:
      return {in_vain, self + " began the request, but did not finish in time"};
  }
  UNREACHABLE("a request waits for one of these");
}

}  // namespace kahuna::node
