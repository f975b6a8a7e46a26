// AWS Signature Version 4, as S3 uses it: the path is encoded once, and is not normalized.
#pragma once

#include <ctime>

#include "kahuna/backup/s3/http.h"

namespace kahuna::backup::s3 {

struct Credentials {
  std::string key_id, secret, token;  // only temporary credentials have a token
  bool operator==(const Credentials&) const = default;
};

// Adds "authorization" and the headers that it needs. The signature covers the body and all headers.
void sign(HttpRequest& request, const Credentials& credentials, const std::string& region,
          std::time_t now);

}  // namespace kahuna::backup::s3
