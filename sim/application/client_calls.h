// Classifies the calls of Kahuna's own clients by their texts, such as "lock 'x'.renew()".
// docs/reference/driver-protocol.md lists the methods. An unknown method counts as a write.
#pragma once

#include <string_view>

#include "sim/application/call.h"

namespace kahuna::sim {

CallRequest client_request(std::string_view text);
// A write that has failed or was refused has no effect.
CallEffect client_effect(const CallRequest& request, CallOutcome outcome, std::string_view result);

}  // namespace kahuna::sim
