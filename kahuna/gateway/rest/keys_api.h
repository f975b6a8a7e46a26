// The plain REST API for curl and browsers: /v1/keys/KEY, with raw bytes as bodies, revisions as
// ETags, and changes as server-sent events. docs/reference/rest.md and /v1/openapi.json describe it.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "kahuna/gateway/compat/operations.h"
#include "kahuna/gateway/server/json_response.h"
#include "net/codec/http/url.h"

namespace kahuna::gateway::rest {

inline constexpr std::string_view kKeysPath = "/v1/keys";

struct KeysRequest {
  http::Head head;
  std::string body;
  std::shared_ptr<http::Response> response;
  std::string key;  // "": the route itself
  http::Query query;
};

// Runs in a fiber.
void serve_keys(Suspend s, compat::Operations& operations, const KeysRequest& request);
// The keys with a prefix (listing.cc). The fiber has a charge.
void serve_listing(Suspend s, compat::Operations& operations, const KeysRequest& request);
// Sends events until the client is gone (watch.cc).
void serve_watch(Suspend s, node::FrontendApi& service, const KeysRequest& request);

// Sends the status and text for a failed operation.
void refuse_type(http::Response& response, compat::Type type, Reason cause);

}  // namespace kahuna::gateway::rest
