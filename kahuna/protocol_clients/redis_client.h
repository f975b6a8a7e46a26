// Operations on single keys with the commands of Redis, which has no revisions.
#pragma once

#include <memory>

#include "kahuna/protocol_clients/point_client.h"

namespace kahuna::client {

// Opens one connection; `entity` selects the endpoint.
std::unique_ptr<PointClient> make_redis_client(Host& host, const Options& options);

}  // namespace kahuna::client
