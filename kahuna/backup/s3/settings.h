// Reads the settings of S3 from the environment. docs/guides/backup.md lists the variables.
#pragma once

#include <functional>
#include <variant>

#include "kahuna/backup/s3/signature.h"

namespace kahuna::backup::s3 {

struct WebIdentity {
  Url sts;
  std::string token_file, role_arn, session_name;
};
struct ContainerEndpoint {
  Url url;
  std::string token, token_file;  // either may be empty; the file wins
};
struct InstanceRole {
  Url metadata_service;
};
using CredentialSource = std::variant<Credentials, WebIdentity, ContainerEndpoint, InstanceRole>;

struct Settings {
  std::optional<Url> endpoint;  // none: Amazon's
  std::string region, ca_bundle;
  Headers object_headers;  // for each new object
  CredentialSource source;

  // The path has no slash at its end.
  Url bucket_url(const std::string& bucket, const std::string& its_region) const;
};

// Like getenv().
using Environment = std::function<const char*(const char*)>;

// Opens no file and no connection. kInvalid names a variable, and never its value.
Result<Settings> read_settings(const Environment& environment);

}  // namespace kahuna::backup::s3
