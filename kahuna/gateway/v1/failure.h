// The status of a call that has failed. Only UNKNOWN leaves open whether the call has changed anything.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "net/codec/grpc/responder.h"
#include "runtime/ids.h"
#include "runtime/reason.h"

namespace kahuna::gateway::v1 {

using grpc::Code;

struct Failure {
  Failure(Code its_code, std::string its_text, Reason its_reason = {})
      : code(its_code), text(std::move(its_text)), reason(its_reason) {}
  // Implicit, so that RETURN_IF_ERROR works in a method.
  Failure(Error error);  // NOLINT(google-explicit-constructor)

  // The value of the header kahuna-outcome.
  std::string_view outcome() const;
  // The name and the HTTP status that the Connect protocol gives to the code.
  std::pair<std::string_view, int> in_connect() const;

  Code code;
  std::string text;
  Reason reason;
  Timestamp age;                      // with Reason::kQueueTimeout: the call's place in the queue
  std::optional<std::string> thrown;  // by a script
  bool is_stored = false;  // under the request id, so no other attempt takes effect either
  bool is_id_too_old = false, is_result_lost = false;
};

using Outcome = std::expected<void, Failure>;

inline std::unexpected<Failure> refuse(Code code, std::string text, Reason reason = {}) {
  return std::unexpected(Failure(code, std::move(text), reason));
}

// The call has taken effect, and no retry can get its result.
std::unexpected<Failure> report_lost_result();

}  // namespace kahuna::gateway::v1
