// Lets a node with a bulk load learn of the modest clients of other nodes. A cluster without such
// a load sends nothing.
#pragma once

#include <string_view>

#include "kahuna/node/api/frontend_api.h"

namespace kahuna::node {

// The command of a kClientsRequest. The answer is kDone if the node has an active modest client.
inline constexpr std::string_view kModestCommand = "modest";

// Both outlive the service's last request.
void poll_modest_clients(const Clock& clock, FrontendApi& service);
Response answer_modest_poll(const Clock& clock, FrontendApi& service);

}  // namespace kahuna::node
