#include "kahuna/client/operation.h"

#include "runtime/probe.h"
#include "runtime/reason.h"

namespace kahuna::client {

void complete_with_error(Completion done, const Error& error) {
  std::visit(
      [&](auto& callback) {
        if constexpr (!std::is_same_v<std::remove_cvref_t<decltype(callback)>, std::monostate>) {
          callback(fail(error));
        }
      },
      done);
}

bool is_urgent(wire::RequestKind kind) {
  using enum wire::RequestKind;
  return kind == LockRenew || kind == Unlock || kind == LeaseRenew || kind == LeaseRevoke ||
         kind == TxnUnlock || kind == Watch;
}

// A release must not overtake the request for its lock, and a claim may be a renewal.
bool Operation::needs_credit() const {
  using enum wire::RequestKind;
  return !is_urgent(kind) && kind != Lock && kind != TxnLock && kind != TxnClaim && !asks_a_node();
}

bool refuses_copy(ErrorCode code) {
  return code == ErrorCode::kTooOld ||
         (code <= ErrorCode::kDenied && did_it_happen(code) == Happened::kNo);
}

Next judge(Operation& operation, ErrorCode code) {
  switch (code) {
    case ErrorCode::kNotLeader:
    case ErrorCode::kWrongPartition:
    case ErrorCode::kClosed: return Next::kElsewhere;
    case ErrorCode::kUnavailable:
    case ErrorCode::kTimeout: return Next::kPauseElsewhere;
    case ErrorCode::kOverloaded:
    case ErrorCode::kNoSpace: return Next::kPause;
    case ErrorCode::kUnknown:
      if (operation.writes()) operation.maybe_executed = true;
      return Next::kPauseElsewhere;
    case ErrorCode::kTooOld:
      if (operation.is_in_doubt()) {
        SOMETIMES(client_too_old_after_unknown);
        return Next::kFinish;
      }
      SOMETIMES(client_too_old_refreshed);
      return Next::kRefresh;
    case ErrorCode::kInvalid:
    case ErrorCode::kTooLarge:
    case ErrorCode::kWrongCluster:
    case ErrorCode::kRolledBack:
    case ErrorCode::kRemoved:
    case ErrorCode::kUnauthenticated:
    case ErrorCode::kDenied:
    case ErrorCode::kDamaged:
    case ErrorCode::kIo:
    case ErrorCode::kInUse:
    case ErrorCode::kVersion:
    case ErrorCode::kNotFound: return Next::kFinish;
    case ErrorCode::kOk: break;
  }
  // A code from a newer server: nothing is known about what it means.
  if (operation.writes()) operation.maybe_executed = true;
  return Next::kFinish;
}

Error give_up(const Operation& operation, ErrorCode code, std::string_view why, Reason reason) {
  if (reason == Reason::kNone && operation.last_error) reason = operation.last_error->reason;
  std::string text(why);
  if (operation.last_error) text += "; last: " + operation.last_error->text;
  if (operation.writes() &&
      (operation.is_in_doubt() || operation.state == Operation::State::kSent)) {
    // That reason promises that nothing was done.
    if (reason == Reason::kQueueTimeout) reason = Reason::kNone;
    return Error(ErrorCode::kUnknown, reason,
                 text + "; it may have happened: read before writing again");
  }
  return Error(code, reason, std::move(text));
}

}  // namespace kahuna::client
