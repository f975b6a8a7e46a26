// Describes one HTTP request and its response for the timeline. Headers never show. The JSON of
// etcd's gateway and of kahuna.v1 shows with decoded keys and values.
#pragma once

#include <string>
#include <string_view>

#include "sim/application/call.h"
#include "sim/application/protocols/http_responses.h"

namespace kahuna::sim {

struct HttpRequest {
  std::string method, path, query, body;
};

CallRequest http_request(const HttpRequest& request);
CallResult http_result(const HttpRequest& request, const HttpResponse& response);
// `response` is null until it has come. It may show that a write has changed nothing.
CallEffect http_effect(const HttpRequest& request, const HttpResponse* response);
// Whether each chunk of the response is an event, as of a watch.
bool is_http_stream(const HttpRequest& request, const HttpResponse& response);
// Empty: the chunk only shows that the stream is alive.
std::string http_event(const HttpRequest& request, std::string_view chunk);

}  // namespace kahuna::sim
