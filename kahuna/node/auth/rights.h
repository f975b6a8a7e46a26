// Authorizes requests by the permission of their kind (partition::Permission).
#pragma once

#include <span>

#include "kahuna/node/api/frontend_api.h"
#include "kahuna/node/auth/caller.h"
#include "kahuna/script/program.h"
#include "kahuna/script/settings.h"

namespace kahuna::node {

// Passes a client's request to the service, or responds with the refusal. The caller is prepared.
void send_as(const std::shared_ptr<Caller>& caller, FrontendApi& service, Request&& request,
             CountedPtr<Responder> responder, uint64_t id);

// Checks the keys that the request itself names. send_as() also checks the keys of a lease, and Scripts those
// of a script.
Result<> authorize(Caller& caller, const Handlers& handlers, const Request& request);

// One command of a script, with its key, bucket, sequence or lock.
Result<> authorize(Caller& caller, const script::Command& command, std::string name);
// Checks every command in the text, whether a run reaches it or not. A run checks the keys that it computes.
Result<> authorize(Caller& caller, const script::Program& program,
                   const std::vector<script::Parameter>& parameters);

}  // namespace kahuna::node
