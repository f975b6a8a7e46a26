// Operations on single keys with the commands of Redis. It has no revisions.
#pragma once

#include <memory>

#include "kahuna/client/frontends/point_client.h"

namespace kahuna::client {

// Connects to one of the endpoints: `entity` says which.
std::unique_ptr<PointClient> make_redis_client(Host& host, const Options& options);

}  // namespace kahuna::client
