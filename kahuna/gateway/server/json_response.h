// JSON responses that all sites share. The body of an error is {"status": N, "error": TEXT}.
#pragma once

#include "net/codec/http/exchange.h"

namespace kahuna::gateway::http {

void respond(Answer& answer, int status, std::string_view body, Headers headers = {});
void refuse(Answer& answer, int status, std::string_view text, Headers headers = {});
// For a request that has not run: 401, 403, 413 or 503.
void refuse(Answer& answer, const Error& error);
// False: the request has another method than the route's, and was refused. HEAD counts as GET.
bool takes_method(Answer& answer, const Head& head, std::string_view method);

}  // namespace kahuna::gateway::http
