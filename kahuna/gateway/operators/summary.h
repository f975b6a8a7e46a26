// Collects the status of all members for the dashboard.
#pragma once

#include <string>

#include "runtime/callback.h"

namespace kahuna::node {
class FrontendApi;
}

namespace kahuna::gateway::operators {

// JSON. A member that does not answer within a second is listed with the error.
void collect_summary(node::FrontendApi& service, Callback<void(std::string)> done);

}  // namespace kahuna::gateway::operators
