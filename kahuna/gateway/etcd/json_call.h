// Adapts a JSON request to a gRPC call, so that each method is written once.
#pragma once

#include "kahuna/gateway/etcd/methods.h"

namespace kahuna::gateway::etcd {

// Takes the frames and trailers of a grpc::Responder, and sends JSON to `response`.
std::shared_ptr<http::Response> response_in_json(Clock& clock, const Method& method,
                                                 const http::Head& head,
                                                 std::shared_ptr<http::Response> response);
// Takes JSON, and hands frames to `frames`.
std::unique_ptr<http::Exchange> request_in_json(CallPtr call,
                                                std::unique_ptr<http::Exchange> frames);

void respond_json(http::Response& response, int status, std::string_view json);
std::string json_of(const Failure& failure);

}  // namespace kahuna::gateway::etcd
