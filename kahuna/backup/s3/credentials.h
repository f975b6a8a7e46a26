// Fetches temporary credentials, and renews them before they expire. No error holds a secret.
#pragma once

#include <mutex>

#include "kahuna/backup/s3/settings.h"

namespace kahuna::backup::s3 {

struct IssuedCredentials {
  Credentials credentials;
  std::optional<std::time_t> expires = {};
};

// One blocking attempt, which reads the token file again. kUnavailable: another one may succeed.
Result<IssuedCredentials> fetch_credentials(const CredentialSource& source, HttpOptions options);

// Any thread may call it. One fetches, and the others wait.
class CredentialCache {
 public:
  using Fetch = std::function<Result<IssuedCredentials>()>;

  // If a renewal fails, the old credentials serve until they expire.
  Result<Credentials> get(std::time_t now, const Fetch& fetch);
  // S3 has refused these, so the next call fetches others.
  void discard(const Credentials& refused);

 private:
  std::mutex mutex_;
  std::optional<Credentials> current_;
  std::time_t renews_ = 0, expires_ = 0;
};

}  // namespace kahuna::backup::s3
