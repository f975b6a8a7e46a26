// The routes that people type: /v1/keys/KEY with plain bytes as bodies, revisions as ETags, and events while keys
// change. docs/rest.md describes them, and so does /v1/openapi.json.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "kahuna/gateway/compat/operations.h"
#include "net/codec/http/exchange.h"

namespace kahuna::gateway::rest {

inline constexpr std::string_view kKeysPath = "/v1/keys";

// The part of an address behind the ?, decoded. A name without = has the value "".
using Query = std::map<std::string, std::string>;
// Nothing: it is not encoded as addresses are, or a parameter has two different values.
std::optional<std::string> decoded(std::string_view text, bool plus_is_blank);
std::optional<Query> read_query(std::string_view text);

struct Asked {
  http::Head head;
  std::string body;
  std::shared_ptr<http::Answer> answer;
  std::string key;  // "": the route itself
  Query query;
};

// In a fiber.
void answer_keys(Suspend s, compat::Operations& operations, const Asked& asked);
// The keys with a prefix (listing.cc). The fiber has a charge.
void answer_listing(Suspend s, compat::Operations& operations, const Asked& asked);
// Sends events until the client is gone (watch.cc).
void answer_watch(Suspend s, node::Service& service, const Asked& asked);
std::string_view openapi();

// An answer in JSON; `refuse` says what is wrong.
void respond(http::Answer& answer, int status, std::string_view body, http::Headers headers = {});
void refuse(http::Answer& answer, int status, std::string_view text, http::Headers headers = {});
// For a request that has not run: 401, 403, 413 or 503.
void refuse(http::Answer& answer, const Error& error);
void refuse_type(http::Answer& answer, compat::Type type);
// False: the request has another method than the route's, and was refused. HEAD counts as GET.
bool takes_method(http::Answer& answer, const http::Head& head, std::string_view method);

}  // namespace kahuna::gateway::rest
