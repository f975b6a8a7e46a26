// How operations are asked for over HTTP, and what the answers mean. There are two sets of routes: those of the first
// Kahuna, and /v1/keys (docs/rest.md).
#pragma once

#include <string>
#include <string_view>

#include "kahuna/client/frontends/point_request.h"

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
  // False: the answer's length is that of a body which does not come.
  virtual bool has_body(PointRequest::Kind kind) const { return (void)kind, true; }
  virtual Result<PointAnswer> read(PointRequest::Kind kind, const HttpAnswer& answer) const = 0;
};

// Their answers tell when a key was written. `ephemeral`: the keys live in memory.
const HttpRoutes& first_routes(bool ephemeral);
// Conditions and revisions are ETags there. They offer no comparison with a value, and no ephemeral keys.
const HttpRoutes& key_routes();

// Of an answer with another status than 200: only 500 leaves open what has happened.
Error error_of_status(const HttpAnswer& answer);

}  // namespace kahuna::client
