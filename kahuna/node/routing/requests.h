// The rules for requests and responses that do not depend on the state of a node.
#pragma once

#include "kahuna/node/api/reading.h"
#include "kahuna/node/api/request.h"

namespace kahuna::node {

// For a request of any kind of partition/state/kinds.cc. kVersion: the kind is unknown.
Result<> validate(const Request& request);
// The further rules for a write, which its leader checks.
Result<> validate_write(const partition::Command& command, size_t value_bytes_max);

// A reply that is too old has a body if its operation predates the loss of an ephemeral store.
Response response_of(partition::Reply&& reply);
Response response_of(ReadAnswer&& answer, partition::CommandKind kind);
// The highest version that the response shows.
Timestamp newest_version(const Response& response);

}  // namespace kahuna::node
