// Removes the limits of a deleted user, so that a new user of that name does not inherit them.
#pragma once

#include <string>

#include "kahuna/node/api/frontend_api.h"

namespace kahuna::node {

// `deletion` is the id of the user's deletion. An error means that the limits may remain.
// `service` outlives its requests.
void remove_limits(FrontendApi& service, std::string user, const OperationId& deletion,
                   Callback<void(Result<>)> done);

}  // namespace kahuna::node
