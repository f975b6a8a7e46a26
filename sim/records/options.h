// Names the operations and options of the C++ client and of scripts, such as
// "native-plan.put.ttl". The other protocols have tables of their own (sim/cli/public_calls.h).
#pragma once

#include "sim/records/transcript.h"

namespace kahuna::sim::records {

// Those that a call has used.
std::vector<std::string> options_of(const Call& call);
// All that the protocols accept.
std::vector<std::string> all_options();

}  // namespace kahuna::sim::records
