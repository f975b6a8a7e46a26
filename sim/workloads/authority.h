// The certificate authority of a run with TLS and users.
//
// While it lives, OpenSSL draws all its randomness from the seed, in the whole process. So keys, salts and encrypted bytes
// are the same in each replay. One lives at a time.
#pragma once

#include <map>

#include "kahuna/node/api/security.h"
#include "net/codec/tls.h"

namespace kahuna::sim {

class Authority {
 public:
  static constexpr int kPasswordCost = 2;
  static constexpr const char* kRootPassword = "simulated";

  explicit Authority(uint64_t seed);
  ~Authority();
  Authority(const Authority&) = delete;

  // Trusts this authority. With a name it has a certificate for that subject, which lists `host` if that is given.
  std::shared_ptr<const tls::Context> context(const Certified& subject = {},
                                              const std::string& host = {});
  node::Security of_node(const std::string& name, const std::string& host);

  std::map<std::string_view, uint64_t> audited;  // lines of all nodes, by action
  std::string without_password_file;             // this node starts without root's password

 private:
  struct Keys;
  std::unique_ptr<Keys> keys_;
};

}  // namespace kahuna::sim
