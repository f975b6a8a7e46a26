// Checks Origin, Host and the client certificate of each HTTP request before a site sees it. The
// checks apply on nodes with users and without.
//
//   AP1 a request from a page of another origin passes only if the operator lists that origin;
//   AP2 a port that checks Host refuses a page whose own host name points at this node (DNS
//       rebinding). IP addresses, localhost, probes and gRPC always pass that check;
//   AP3 every refusal goes to the audit log.
//
// Runs on one loop.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "net/codec/http/exchange.h"

namespace kahuna::node {
class Gate;
}

namespace kahuna::gateway::http {

struct AccessPolicy {
  std::string port_name;               // for the audit log
  std::vector<std::string> origins;    // as browsers send them, or "*"
  std::vector<std::string> hosts;      // the operator's list, or "*"; empty: there is none
  std::vector<std::string> own_hosts;  // from the node's addresses
  // Without a list, only such a port checks Host. With TLS the certificate defeats rebinding.
  bool is_plain_loopback = false;
  // Only probes are answered without a client certificate.
  bool needs_certificate = false;
};

// Whether the request shows that a proxy has passed it on.
bool is_proxied(const Head& head);

// `gate` outlives the site.
std::unique_ptr<Site> with_policy(std::unique_ptr<Site> site, AccessPolicy policy,
                                  node::Gate& gate);

}  // namespace kahuna::gateway::http
