// JSON responses that all sites share. The body of an error is {"status": N, "error": TEXT},
// with "reason": NAME if it has one (runtime/reason.h).
#pragma once

#include "net/codec/http/exchange.h"

namespace kahuna::gateway::http {

void respond(Response& response, int status, std::string_view body, Headers headers = {});
void refuse(Response& response, int status, std::string_view text, Headers headers = {});
void refuse(Response& response, int status, Reason reason, std::string_view text,
            Headers headers = {});
// For a request that has not run: 401, 403, 413 or 503.
void refuse(Response& response, const Error& error);
// False: the request has another method than the route's, and was refused. HEAD counts as GET.
bool takes_method(Response& response, const Head& head, std::string_view method);

}  // namespace kahuna::gateway::http
