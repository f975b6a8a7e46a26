// Loads a server's certificates and root password, and writes its audit log. Lives on the main loop.
//
//   PRO1 new connections use changed certificate files within kLookInterval;
//   PRO2 files that cannot be used, or that peers would refuse, leave the earlier certificates in place, and the log says why;
//   PRO3 the log warns once a day of a certificate that expires within tls::kExpiryWarning.
#pragma once

#include "kahuna/cli/output/log.h"
#include "kahuna/cli/server/options.h"
#include "kahuna/gateway/server/access_policy.h"
#include "kahuna/gateway/server/server.h"
#include "kahuna/main/server_output.h"
#include "kahuna/node/api/frontend.h"
#include "kahuna/node/api/security.h"

namespace kahuna {

// Refuses a port that other machines could use without credentials, unless --insecure allows it.
Result<> check_closed(const cli::ServerOptions& options);

class Protection {
 public:
  static constexpr Duration kLookInterval = Duration::seconds(1);

  // All arguments outlive it, and the loop does not run after its destruction.
  Protection(Host& host, const cli::ServerOptions& options, cli::Log& log, ServerOutput& output);
  // Reads the files; blocks. Warns of ports that other machines reach without TLS or users.
  Result<> open();

  node::Security of_node();
  gateway::http::AccessPolicy of_etcd() const { return policy_of(etcd_); }
  gateway::http::MakeSite around(gateway::http::MakeSite make_site) const;
  node::OpenFrontend around_http(node::OpenFrontend open) const;
  node::OpenFrontend around_redis(node::OpenFrontend open) const;
  node::OpenFrontend around_etcd(node::OpenFrontend open) const;

 private:
  struct Port {
    std::string name;
    std::optional<Address> address;  // none: it is closed
    cli::TlsFiles files;
    tls::Pem pem;                           // in use
    std::shared_ptr<tls::Context> context;  // null: no TLS
    std::string last_error;                 // the last error logged
    Time next_warning;                      // PRO3
    bool passes_peers = false;              // its CAs accepted `context` when it was adopted
  };
  Result<> adopt(Port& port, const Result<tls::Pem>& pem);
  Result<> check_for_peers(const Port& port, const tls::Context& context);
  gateway::http::AccessPolicy policy_of(const Port& port) const;
  void look_later(const std::vector<Port*>& ports);
  void consider(Port& port, const Result<tls::Pem>& pem);
  void warn_of_expiry(Port& port);
  void warn_if_open(const Port& port);
  void audit(const node::AuditLine& line);

  Host& host_;
  const cli::ServerOptions& options_;
  cli::Log& log_;
  ServerOutput& output_;
  Port native_, http_, redis_, etcd_;
  std::string root_password_hash_;
};

}  // namespace kahuna
