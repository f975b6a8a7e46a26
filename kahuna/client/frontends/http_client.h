// Operations on single keys over HTTP/1.1. Requests are pipelined.
#pragma once

#include <memory>

#include "kahuna/client/frontends/point_client.h"

namespace kahuna::client {

// One connection. Clients are spread over the endpoints by their `entity`. `by_key`: through /v1/keys, as far as it
// goes, else through the routes of the first Kahuna.
std::unique_ptr<PointClient> make_http_client(Host& host, const Options& options,
                                              bool by_key = false);

}  // namespace kahuna::client
