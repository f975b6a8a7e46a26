// The options of every verb that calls a cluster.
#pragma once

#include "kahuna/cli/arguments/security.h"
#include "kahuna/cli/arguments/syntax.h"
#include "runtime/host.h"
#include "runtime/ids.h"

namespace kahuna::cli {

struct ConnectOptions {
  std::vector<Address> endpoints;
  Duration timeout = Duration::seconds(5);
  bool json = false;
  bool ephemeral = false;
  ClientSecurity security;
  bool has_endpoints_flag = false;
  bool are_endpoints_guessed = false;  // nobody has named any
  // All clients of a command or a shell keep to one cluster. Null: each client decides alone.
  std::shared_ptr<ClusterId> cluster = nullptr;
};

class ConnectArguments {
 public:
  // The defaults are the shell's `usual` options, or the environment's if that is null.
  explicit ConnectArguments(const ConnectOptions* usual);
  // Adds the options of the syntax's scope.
  void declare(Syntax& syntax);
  // Reads the files of the credentials, and may prompt for a password.
  Result<ConnectOptions> check(const Syntax& syntax) const;

 private:
  const ConnectOptions* usual_;
  std::string endpoints_, timeout_ = "5";
  ConnectOptions given_;
};

}  // namespace kahuna::cli
