// The schemas of etcd's messages, which json.h uses to translate between JSON and protobuf.
#pragma once

#include "kahuna/gateway/server/protobuf_json.h"

namespace kahuna::gateway::etcd {

const Shapes& shapes();

}  // namespace kahuna::gateway::etcd
