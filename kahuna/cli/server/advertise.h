// Chooses the address that a server advertises to other nodes and clients: --advertise, or else its own
// entry in --founders, or else --listen. Refuses an address that no other node could reach, and gives
// the reason.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/cli/server/options.h"
#include "runtime/error.h"

namespace kahuna::cli {

// Refuses addresses that are wrong on any machine. kInvalid.
Result<> check_addresses(const ServerOptions& options);

struct Machine {
  // Resolves a name or literal; empty if it is unknown. May block.
  std::function<std::vector<std::string>(const std::string& host)> resolve;
  std::vector<std::string> addresses;  // of its interfaces, except loopback
};

struct Advertised {
  std::optional<Address> address;  // none: use --founders or --listen
  // The node's entry in --founders is an earlier address of this machine. Once the cluster is founded,
  // the node advertises --listen.
  bool founder_entry_outdated = false;
  std::string warning;  // for people; may be empty
};

// kInvalid: the other nodes would not reach this one.
Result<Advertised> choose_address(const ServerOptions& options, const Machine& machine);

}  // namespace kahuna::cli
