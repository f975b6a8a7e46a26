// Finds the keys inside a request, for quotas and for the samples of `kahuna top`.
#pragma once

#include "kahuna/node/api/quotas.h"
#include "kahuna/node/api/request.h"

namespace kahuna::node {

// Fails if the request stores a value below a full prefix, or in a cache that is behind.
Result<> admit_by_quotas(const Quotas& quotas, const Request& request);

// A key that a client's request concerns; `choice` selects one of several. That of a keyspace has the
// keyspace's grant_scope() before it. Empty: the request is the cluster's own, or has no key.
std::string sampled_key(const Request& request, uint64_t choice);

}  // namespace kahuna::node
