// A node's options for TLS, users and the audit log.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kahuna/node/api/password_cache.h"

namespace kahuna::tls {
class Context;
class PlainPolicy;
}  // namespace kahuna::tls

namespace kahuna::node {

// Once this setting of meta exists, no node takes plain connections (auth/tls_requirement.h).
inline constexpr std::string_view kTlsRequiredSetting = "tls-required";

struct AuditLine {
  std::string_view action;  // docs/reference/permissions.md lists them
  std::string user;         // empty: not known
  std::string_view protocol;
  std::string from, text;
};

struct Security {
  // Of the native port and of connections to other nodes. Null: no TLS.
  std::shared_ptr<const tls::Context> tls;
  // Turns users on (kahuna/access/secrets.h makes it).
  std::string root_password_hash;
  std::function<void(const AuditLine&)> on_audit;  // may be empty
  std::shared_ptr<PasswordCache> password_cache = std::make_shared<PasswordCache>();
  // With TLS: all ports also take plain connections, until the cluster requires TLS. Null: never.
  std::shared_ptr<tls::PlainPolicy> plain = nullptr;
  bool is_cert_shared = false;  // any certificate of a node speaks for every node
  std::vector<std::string> audited_prefixes = {};  // each read and write there gets a line
};

}  // namespace kahuna::node
