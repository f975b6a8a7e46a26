// The TLS and credential settings of servers and verbs, and the reading of their files.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kahuna/access/credentials.h"
#include "net/codec/tls.h"

namespace kahuna::cli {

// Paths; empty: there is no such file.
struct TlsFiles {
  std::string certificate, key, authorities;
  friend bool operator==(const TlsFiles&, const TlsFiles&) = default;
};
// Blocks.
Result<tls::Pem> read_pem(const TlsFiles& files);
// The errors name the files.
Result<tls::Context> make_context(const TlsFiles& files, const tls::Pem& pem);

// Reads one line, without its end. The path "-" means standard input; a terminal shows `prompt` and
// does not echo.
Result<std::string> read_secret(const std::string& path, const std::string& prompt);

// The settings of a verb that calls a cluster.
struct ClientSecurity {
  struct Settings {
    TlsFiles files;
    std::string user, password_file, token_file;
    friend bool operator==(const Settings&, const Settings&) = default;
  };
  Settings settings;
  std::shared_ptr<const tls::Context> tls;
  access::Credentials credentials;
};
ClientSecurity::Settings client_security_of_environment();
Result<ClientSecurity> load_client_security(const ClientSecurity::Settings& settings);

struct ServerSecurity {
  TlsFiles native, http, redis, etcd;
  std::string without_tls;  // ports, with commas
  std::string root_password_file, other_root_password_file, audit_log;
  bool client_cert_auth = false, is_tls_optional = false, is_cert_shared = false;
  bool is_insecure = false;
  std::string audit_prefixes;        // with commas
  std::string cors, host_whitelist;  // with commas
  // Returns those two lists, after check_server_security(). Origins are spelled as browsers send them.
  std::vector<std::string> origins, hosts;
};
// Afterwards each port has its own files, or none. `is_alone`: the node has no peers.
Result<ServerSecurity> check_server_security(ServerSecurity settings, bool is_alone);

}  // namespace kahuna::cli
