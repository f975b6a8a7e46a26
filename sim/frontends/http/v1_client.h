// Calls of kahuna.v1 for one arrival: by gRPC in the family `grpc`, and else in the Connect protocol.
//
//   HV1 the error kUnknown means that a write may have happened, and any other that it has not;
//   HV2 a write that is repeated under its request id never gets another result than before.
#pragma once

#include "sim/frontends/http/operations.h"

namespace kahuna::sim::http {

// The error of the statuses ABORTED and FAILED_PRECONDITION.
inline constexpr ErrorCode kV1Refusal = Caller::kWasAborted;

// A release has ended a wait of the same owner.
inline constexpr std::string_view kOwnerHasGivenUp = "its owner has given up waiting";

constexpr Method v1_method(std::string_view path) {
  return {.rpc = path, .route = path};
}

// Leaves out the fields that change between two equal answers.
std::string text_of_fields(const Fields& fields);

// Sends the request once, often to another node than the one before.
Result<Message> call_v1(Arrival& arrival, const Method& method, const Fields& request);
// Most writes get a request id. They are then repeated after an unknown outcome, and now and then after their answer.
Result<Message> write_v1(Arrival& arrival, const Method& method, Fields request);
// Sends the request on a connection of its own, and closes that after a while.
void send_v1_and_hang_up(Arrival& arrival, const Method& method, const Fields& request,
                         Duration after);

}  // namespace kahuna::sim::http
