// One blocking exchange of HTTP, from any thread. The process keeps its connections for later calls.
// libcurl is only the transport: it neither signs nor follows redirects. It is loaded at the first
// request, since its dependencies would slow every start of the program.
#pragma once

#include <atomic>

#include "kahuna/backup/s3/url.h"
#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna::backup::s3 {

using Headers = std::map<std::string, std::string>;  // the names are in lower case

struct HttpRequest {
  std::string method = "GET";
  Url url;
  Headers headers = {};
  std::string_view body = {};
};

struct HttpOptions {
  std::string ca_bundle = {};                       // empty: the system's
  const std::atomic<bool>* is_cancelled = nullptr;  // may be null
  Duration timeout = {};                            // zero: none while bytes flow
  bool may_use_proxy = true;
  std::string_view ca_setting = "AWS_CA_BUNDLE";  // for messages
};

struct HttpResponse {
  long status = 0;
  Headers headers;
  std::string body;
  bool is_cut = false;  // the body's end is missing

  // Empty if the header is missing.
  std::string header(const std::string& name) const;
  bool is_success() const { return status / 100 == 2; }
  bool is_transient() const {
    return status == 408 || status == 429 || (status >= 500 && status != 501);
  }
};

// The file with the system's authorities; empty: there is none.
std::string system_ca_bundle();
// Succeeds with any status. Errors: kUnavailable if another attempt may succeed, otherwise kIo.
Result<HttpResponse> send_http(const HttpRequest& request, const HttpOptions& options);
// A line end in a value would add a header.
bool is_header_value(std::string_view text);

}  // namespace kahuna::backup::s3
