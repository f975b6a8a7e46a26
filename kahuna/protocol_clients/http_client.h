// Operations on single keys over HTTP/1.1. Requests are pipelined.
#pragma once

#include <memory>

#include "kahuna/protocol_clients/point_client.h"

namespace kahuna::client {

// Opens one connection; `entity` selects the endpoint. With `by_key` the client prefers /v1/keys to the
// routes of Kahuna for .NET.
std::unique_ptr<PointClient> make_http_client(Host& host, const Options& options,
                                              bool by_key = false);

}  // namespace kahuna::client
