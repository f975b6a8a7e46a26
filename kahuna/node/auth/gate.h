// The gate authenticates clients and nodes, and owns a node's TLS ports, users and audit log. Frontends reach it by
// FrontendApi::gate(). Each loop has one.
//
//   GAT1 with TLS or users, a connection speaks for a node only with the certificate of that node, or with
//        a shared one. While TLS is optional and users are off, a connection without a certificate does too;
//   GAT2 a frontend authorizes each client request on entry (caller.h). Nodes trust each other's requests.
#pragma once

#include "kahuna/node/api/activity.h"
#include "kahuna/node/api/conditions.h"
#include "kahuna/node/api/frontend.h"
#include "kahuna/node/auth/audit.h"
#include "kahuna/node/auth/directory.h"
#include "kahuna/node/auth/keyspace_guard.h"
#include "kahuna/node/auth/passwords.h"
#include "kahuna/node/transport/wire.h"
#include "net/codec/tls.h"

namespace kahuna::node {

class Connections;
class Service;

class Gate {
 public:
  // All outlive it. `meta` is null on all loops but the main loop.
  Gate(Host& host, const Security& security, Meta* meta, Service& service,
       Directory::Connected connected);

  // Recorded users count also on a node whose operator has forgotten root's password file.
  bool has_users() const {
    return !security_.root_password_hash.empty() || directory.users().are_enforced();
  }
  // Also true while a starting node does not know yet. A Caller then waits, and allows all if there are no users.
  bool may_have_users() const { return has_users() || !directory.is_complete(); }
  const std::string& root_password_hash() const { return security_.root_password_hash; }
  // Whether the certificate speaks for the node of that name.
  bool speaks_for(const Certified& certified, const std::string& name) const {
    return certified.is_node && (certified.name == name || security_.is_cert_shared);
  }
  void describe(Health& health) const;
  Time now() const { return host_.clock->now(); }
  // Whether the key, or a key with that prefix, may lie under an audited prefix.
  bool is_audited(std::string_view name, bool is_prefix) const;

  // The host for the native port and for connections to other nodes.
  Host& native_host();
  // The TLS of that host; null: there is none.
  const tls::SecuredHost* native_tls();
  // The host without TLS, for connections that this node relays.
  Host& plain_host() { return host_; }
  // The ports that speak TLS, by name.
  const auto& secured_ports() const { return hosts_; }
  // The host for another port. `frontend` is a string literal, and `plain` outlives the port.
  Host& secured_host(Host& plain, std::string_view frontend,
                     std::shared_ptr<const tls::Context> context, std::string plain_refusal);

  // GAT1, for a handshake on that connection. `members` is this node's member list.
  Result<> authenticate_node(const Hello& hello, const codec::FrameConnection& connection,
                             const std::vector<HelloMember>& members);
  // Answers a kUsersRequest.
  void serve(Request&& request, Directory::Answered done);

  // Counts one access of that user to a key, for `kahuna top`.
  void count_access(const std::string& user, bool writes) {
    if (users_.is_due()) users_.add(now(), user, writes);
  }

  Audit audit;
  Passwords passwords;
  Directory directory;
  KeyspaceGuard keyspaces;
  Connections& connections;

 private:
  bool is_tls_optional() const;

  Host& host_;
  const Security& security_;
  Sampler& users_;
  std::multimap<std::string_view, tls::SecuredHost> hosts_;  // by frontend
};

// The same frontend behind TLS; unchanged without a context. Clients that speak no TLS are sent `plain_refusal`.
OpenFrontend with_tls(OpenFrontend open, std::string_view frontend,
                      std::shared_ptr<const tls::Context> context, std::string plain_refusal = {});

}  // namespace kahuna::node
