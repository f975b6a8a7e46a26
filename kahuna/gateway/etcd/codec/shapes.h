// The schemas of etcd's messages, which json.h uses to translate between JSON and protobuf.
// The build generates the table from schemas/etcd.proto.
#pragma once

#include "kahuna/gateway/server/protobuf_json.h"

namespace kahuna::gateway::etcd {

const Shapes& shapes();

}  // namespace kahuna::gateway::etcd
