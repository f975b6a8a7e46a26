// The REST site. It serves the routes of Kahuna for .NET (call.h) and /v1/keys (keys_api.h).
#pragma once

#include <memory>
#include <string_view>

#include "kahuna/gateway/compat/operations.h"
#include "net/codec/http/exchange.h"

namespace kahuna::gateway::rest {

// The OpenAPI document of these routes and further ones. The arguments are members of JSON objects.
std::string openapi(std::string_view more_paths, std::string_view more_schemas);

// All outlive the site. It answers for every path that begins with "/v1/".
std::unique_ptr<http::Site> make_site(Fibers& fibers,
                                      std::shared_ptr<compat::Operations> operations,
                                      node::FrontendApi& service);

}  // namespace kahuna::gateway::rest
