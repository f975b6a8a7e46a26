// A request to S3, and its response.
#pragma once

#include "kahuna/backup/s3/http.h"
#include "kahuna/backup/s3/xml.h"

namespace kahuna::backup::s3 {

struct Object {
  std::string bucket, key;  // an empty key names the bucket
  std::string path() const { return "s3://" + bucket + "/" + key; }
};

struct Request {
  std::string method = "GET";
  Object object;
  Query query = {};
  Headers headers = {};
  std::string_view body = {};
  std::string_view result = {};  // the root of the XML that a success must have; empty: none
  bool creates_object = false;   // it gets Settings::object_headers
  bool accepts_cut = false;      // the caller continues after the first bytes of a range
  bool retries = true;           // false: there is one short attempt

  bool reads_object() const { return method == "GET" && !object.key.empty(); }
  std::string text() const { return method + " " + object.path(); }
};

struct Response : HttpResponse {
  Xml xml = {};                               // the body, unless that is an object's content
  std::optional<uint64_t> object_bytes = {};  // from Content-Range

  const std::string& error_code() const { return xml["Code"].text; }
};

}  // namespace kahuna::backup::s3
