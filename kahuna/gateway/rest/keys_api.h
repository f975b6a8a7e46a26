// The routes that people type: /v1/keys/KEY with plain bytes as bodies, revisions as ETags, and events while keys
// change. docs/rest.md describes them, and so does /v1/openapi.json.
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

struct Asked {
  http::Head head;
  std::string body;
  std::shared_ptr<http::Answer> answer;
  std::string key;  // "": the route itself
  http::Query query;
};

// In a fiber.
void answer_keys(Suspend s, compat::Operations& operations, const Asked& asked);
// The keys with a prefix (listing.cc). The fiber has a charge.
void answer_listing(Suspend s, compat::Operations& operations, const Asked& asked);
// Sends events until the client is gone (watch.cc).
void answer_watch(Suspend s, node::Service& service, const Asked& asked);
std::string_view openapi();

// Sends the status and text for a failed operation.
void refuse_type(http::Answer& answer, compat::Type type);

}  // namespace kahuna::gateway::rest
