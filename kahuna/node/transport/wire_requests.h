// Encodes and decodes requests and responses in native frames (schemas/wire.fbs), for clients and for forwarding.
#pragma once

#include "kahuna/node/api/request.h"
#include "kahuna/node/transport/wire.h"
#include "schemas/table_writer.h"

namespace kahuna::node {

// Into a request that may have been used before. Its timeout counts from `received`.
void read_request(const wire::Request& stored, Time received, Request& request);
Response to_response(const wire::Response& stored);

// Both build in `builder`, which they clear first; valid until it is used again. `id` is echoed.
// A request takes along what is left of its deadline.
ByteView encode(const Request& request, uint64_t id, Watermark watermark, Time now,
                flatbuffers::FlatBufferBuilder& builder);
// kTooLarge takes the place of an answer that is longer than a frame may be.
ByteView encode(const Response& response, uint64_t id, Watermark watermark, TableWriter& builder);

}  // namespace kahuna::node
