// The part of a node that decides which clients and nodes get in. Front doors reach it by Service::gate().
//
//   G1 with TLS or users, a connection speaks for a node only with the certificate of that node;
//   G2 a door judges each request of a client once, when it enters (caller.h). Nodes trust each other's requests.
//
// Lives on the home loop.
#pragma once

#include "kahuna/node/api/door.h"
#include "kahuna/node/auth/audit.h"
#include "kahuna/node/auth/directory.h"
#include "kahuna/node/auth/passwords.h"
#include "kahuna/node/transport/wire.h"
#include "net/codec/tls.h"

namespace kahuna::node {

class Gate {
 public:
  // All outlive it.
  Gate(Host& host, const Security& security, Meta& meta, Service& service,
       Directory::Connected connected);

  // Recorded users count also on a node whose operator has forgotten root's password file.
  bool has_users() const {
    return !security_.root_password_hash.empty() || !directory.users().users.empty() ||
           !directory.users().roles.empty();
  }
  // True also while a node that has started cannot tell yet. Then a Caller waits, and allows all if there are none.
  bool may_have_users() const { return has_users() || !directory.is_complete(); }
  const std::string& root_password_hash() const { return security_.root_password_hash; }
  Time now() const { return host_.clock->now(); }

  // The host for the native port and for connections to other nodes.
  Host& native_host();
  // The host without TLS, for connections that this node relays.
  Host& plain_host() { return host_; }
  // The ports that speak TLS, by name.
  const std::map<std::string_view, tls::SecuredHost>& secured_ports() const { return hosts_; }
  // The host for another port. `door` is a literal.
  Host& secured_host(std::string_view door, std::shared_ptr<const tls::Context> context,
                     std::string plain_refusal);

  // G1, for a greeting on that connection. `members` are this node's.
  Result<> judge_node(const Hello& hello, const codec::FrameConnection& connection,
                      const std::vector<HelloMember>& members);
  // Answers a kUsersRequest.
  void ask(Request&& request, Directory::Answered done);

  Audit audit;
  Passwords passwords;
  Directory directory;
  // Texts that front doors leave for the doors of other nodes. A kDoorRequest with a key reads one.
  std::map<std::string, std::string> notices;

 private:
  Host& host_;
  const Security& security_;
  std::map<std::string_view, tls::SecuredHost> hosts_;  // by door
};

// The same front door behind TLS; unchanged without a context. Clients that speak no TLS are sent `plain_refusal`.
OpenFront with_tls(OpenFront open, std::string_view door,
                   std::shared_ptr<const tls::Context> context, std::string plain_refusal = {});

}  // namespace kahuna::node
