// Operations on single keys over gRPC, by the methods of KeyValuer. Each request is a stream of one HTTP/2 connection.
#pragma once

#include <memory>

#include "kahuna/protocol_clients/point_client.h"

namespace kahuna::client {

// Opens one connection; `entity` selects the endpoint.
std::unique_ptr<PointClient> make_grpc_client(Host& host, const Options& options);
// The same by the methods of kahuna.v1. It offers no conditions and no exists().
std::unique_ptr<PointClient> make_v1_client(Host& host, const Options& options);

}  // namespace kahuna::client
