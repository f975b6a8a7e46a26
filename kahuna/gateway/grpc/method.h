// A gRPC method that runs a compat operation (kahuna/gateway/compat/operations.h). Each method is a
// row in a table: its name, the function that decodes and encodes, and its place in a batch stream.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/gateway/compat/operations.h"
#include "net/codec/grpc/message.h"
#include "net/codec/http/limits.h"
#include "runtime/fiber.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::grpc {

struct Method {
  // `request` outlives the call. Returns the reply.
  using Run = std::string (*)(Suspend s, compat::Operations& operations, const Fields& request);
  // Of a stream: returns the next replies. `cursor` is none before the first call, and after the last.
  using NextPage = std::vector<std::string> (*)(Suspend s, compat::Operations& operations,
                                                const Fields& request,
                                                std::optional<std::string>& cursor);
  struct InBatch {
    int32_t type = 0;    // 0: it is not there
    Number payload = 0;  // where the envelope holds its request, and its reply
    // Where its reply holds the type of the result, which most replies have alike; 0: in each item.
    Number result = pb::TrySetKeyValueResponse::kType;
  };

  std::string_view name;
  Run run = nullptr;
  InBatch in_batch;
  NextPage next_page = nullptr;
  bool is_urgent = false;  // as in node::Caller
};

// Charged for the items of a request with many. The fields of other requests are too few to count.
inline size_t memory_of_items(const Fields& request) {
  return request.count() > Fields::kNumberMax ? request.count() * http::kItemBytes : 0;
}

struct Service {
  std::string_view name;
  std::string_view batch;  // the name of its batch stream, if it has one
  std::vector<Method> methods;
};

using BatchType = pb::ClientBatchType;
// Responses, and the envelopes of locks, have the type and the id under the same numbers.
using Envelope = pb::BatchClientKeyValueRequest;

// Names are those of proto/*.proto.
std::span<const Method> key_methods();
std::span<const Method> session_methods();
std::span<const Method> lock_methods();
std::span<const Method> sequence_methods();
std::span<const Method> cluster_methods();
std::span<const Method> key_range_methods();

}  // namespace kahuna::gateway::grpc
