// The status of a call that has failed. Only UNKNOWN leaves open whether the call has changed anything.
#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <utility>

#include "net/codec/grpc/responder.h"
#include "runtime/error.h"

namespace kahuna::gateway::v1 {

using grpc::Code;

struct Failure {
  Failure(Code its_code, std::string its_text) : code(its_code), text(std::move(its_text)) {}
  // Implicit, so that RETURN_IF_ERROR works in a method.
  Failure(Error error);  // NOLINT(google-explicit-constructor)

  // The value of the header kahuna-outcome.
  std::string_view outcome() const;
  // The name and the HTTP status that the Connect protocol gives to the code.
  std::pair<std::string_view, int> in_connect() const;

  Code code;
  std::string text;
  bool is_id_too_old = false, is_result_lost = false;
};

using Outcome = std::expected<void, Failure>;

inline std::unexpected<Failure> refuse(Code code, std::string text) {
  return std::unexpected(Failure(code, std::move(text)));
}

// The call has taken effect, and no retry can get its result.
std::unexpected<Failure> report_lost_result();

}  // namespace kahuna::gateway::v1
