// A client's credentials. Without them its certificate names the user, or it is anonymous.
#pragma once

#include <string>

namespace kahuna::access {

inline constexpr size_t kSecretBytesMax = 1024;

struct Credentials {
  std::string user;    // empty: the secret is a token
  std::string secret;  // a password or a token

  bool empty() const { return user.empty() && secret.empty(); }
  friend bool operator==(const Credentials&, const Credentials&) = default;
};

}  // namespace kahuna::access
