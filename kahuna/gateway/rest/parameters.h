// The query parameters and conditional headers that each request to /v1/keys may have. A request is
// refused if it has another one, because ignoring it could drop a condition or an expiry.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kahuna/gateway/rest/keys_api.h"

namespace kahuna::gateway::rest {

// kInvalid gives the text of a 400. Afterwards `request.query` has a switch, such as `ephemeral`,
// only if it is on.
Result<> check_parameters(KeysRequest& request);

// All lines of the header, joined by commas. Nothing: the request has no such header.
std::optional<std::string> header_of(const http::Head& head, std::string_view name);

}  // namespace kahuna::gateway::rest
