// Sends signed requests to S3, and repeats those that fail for a moment. All calls block.
//
// The environment has the settings, under the names of AWS' tools: AWS_ACCESS_KEY_ID,
// AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_REGION, AWS_ENDPOINT_URL and AWS_CA_BUNDLE.
// libcurl is loaded at the first request, since its dependencies would slow every start of the program.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kahuna/backup/storage.h"

namespace kahuna::backup {

struct S3Object {
  std::string bucket, key;
};

struct S3Request {
  std::string method = "GET";
  S3Object object;                                // an empty key names the bucket
  std::map<std::string, std::string> query = {};  // sorted, as the signature needs it
  std::string_view body = {};
  std::string range = {};  // "0-99", or "-100" for the end
};

struct S3Response {
  long status = 0;
  std::string body, etag;
};

class S3Client {
 public:
  explicit S3Client(Access access) : access_(std::move(access)) {}

  // Succeeds for 2xx and 416. 404 is kNotFound. `retries` false: there is one short attempt.
  Result<S3Response> send(const S3Request& request, bool retries = true);

 private:
  struct Attempt {
    Result<S3Response> result;
    bool is_transient = false;
  };
  Attempt attempt(const S3Request& request, bool is_short);
  bool is_cancelled() const { return access_.is_cancelled && *access_.is_cancelled; }

  const Access access_;
  std::shared_ptr<void> handle_;  // keeps its connection
};

// The contents of all elements of that name, and the text of the first one without its escapes.
std::vector<std::string_view> xml_elements(std::string_view xml, std::string_view name);
std::string xml_text(std::string_view xml, std::string_view name);

}  // namespace kahuna::backup
