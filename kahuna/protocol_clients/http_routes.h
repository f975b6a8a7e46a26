// Encodes operations as HTTP requests, and decodes the responses. There are two sets of routes: those
// of Kahuna for .NET, and /v1/keys (docs/reference/rest.md).
#pragma once

#include <string>
#include <string_view>

#include "kahuna/protocol_clients/point_request.h"

namespace kahuna::client {

struct HttpAnswer {
  int64_t status = 0;
  std::string_view etag;
  std::string_view body;
};

class HttpRoutes {
 public:
  virtual ~HttpRoutes() = default;
  virtual bool offers(const PointRequest& request) const = 0;
  // Appends the whole request. `host` is the line of that header, with its end.
  virtual void write(const PointRequest& request, std::string_view host,
                     std::string& out) const = 0;
  // False: the response has a content-length but no body.
  virtual bool has_body(PointRequest::Kind kind) const { return (void)kind, true; }
  virtual Result<PointAnswer> read(PointRequest::Kind kind, const HttpAnswer& answer) const = 0;
};

// The routes of Kahuna for .NET. Their responses carry a key's write time. `ephemeral`: the keys live
// in memory.
const HttpRoutes& compat_routes(bool ephemeral);
// The routes under /v1/keys. Conditions and revisions are ETags. They offer no comparison with a value,
// and no ephemeral keys.
const HttpRoutes& key_routes();

// The error of a response whose status is not 200. Only 500 leaves the outcome unknown.
Error error_of_status(const HttpAnswer& answer);

}  // namespace kahuna::client
