// Lets a node with a bulk load learn of the sparse clients of other nodes. A cluster without such
// a load sends nothing.
#pragma once

#include <string_view>

#include "kahuna/node/api/frontend_api.h"

namespace kahuna::node {

// The command of a kClientsRequest. The answer is kDone if the node has an active sparse client.
inline constexpr std::string_view kSparsePollCommand = "modest";

// Both outlive the service's last request.
void poll_sparse_clients(const Clock& clock, FrontendApi& service);
Response answer_sparse_poll(const Clock& clock, FrontendApi& service);

}  // namespace kahuna::node
