#include "kahuna/gateway/v1/failure.h"

#include "kahuna/txn/lost_result.h"

namespace kahuna::gateway::v1 {
namespace {

Code code_of(ErrorCode code) {
  if (did_it_happen(code) == Happened::kUnknown) return Code::kUnknown;
  switch (code) {
    // RESOURCE_EXHAUSTED would be HTTP's 429, which clients repeat.
    case ErrorCode::kTooLarge:
    case ErrorCode::kInvalid: return Code::kInvalidArgument;
    case ErrorCode::kUnauthenticated: return Code::kUnauthenticated;
    case ErrorCode::kDenied: return Code::kPermissionDenied;
    case ErrorCode::kVersion: return Code::kUnimplemented;
    default: return Code::kUnavailable;
  }
}

}  // namespace

Failure::Failure(Error error)
    : code(error.reason == Reason::kWrongType ? Code::kFailedPrecondition : code_of(error.code)),
      text(std::move(error.text)),
      reason(error.reason),
      is_id_too_old(error.code == ErrorCode::kTooOld) {
  // That reason promises that nothing was done.
  if (code == Code::kUnknown && reason == Reason::kQueueTimeout) reason = Reason::kNone;
  if (reason == Reason::kStoreLost) return;
  if (is_id_too_old)
    text =
        "outcome unknown: the watermark of the request id is too old for the cluster to remember "
        "an earlier attempt; if there was none, send the request with a new id and watermark";
  else if (code == Code::kUnknown)
    text = "outcome unknown: " + text;
}

std::unexpected<Failure> report_lost_result() {
  Failure failure(Code::kUnknown, txn::lost_result().text);
  failure.is_result_lost = true;
  return std::unexpected(std::move(failure));
}

std::string_view Failure::outcome() const {
  if (code != Code::kUnknown) return "not-applied";
  if (is_result_lost) return "result-lost";
  return is_id_too_old ? "id-too-old" : "unknown";
}

std::pair<std::string_view, int> Failure::in_connect() const {
  switch (code) {
    case Code::kInvalidArgument: return {"invalid_argument", 400};
    case Code::kNotFound: return {"not_found", 404};
    case Code::kAlreadyExists: return {"already_exists", 409};
    case Code::kPermissionDenied: return {"permission_denied", 403};
    case Code::kFailedPrecondition: return {"failed_precondition", 400};
    case Code::kAborted: return {"aborted", 409};
    case Code::kOutOfRange: return {"out_of_range", 400};
    case Code::kUnimplemented: return {"unimplemented", 501};
    case Code::kUnavailable: return {"unavailable", 503};
    case Code::kUnauthenticated: return {"unauthenticated", 401};
    default: return {"unknown", 500};
  }
}

}  // namespace kahuna::gateway::v1
