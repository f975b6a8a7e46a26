#include "kahuna/cli/server/advertise.h"

#include <arpa/inet.h>

#include <algorithm>

#include "runtime/address.h"

namespace kahuna::cli {
namespace {

bool is_loopback(const std::string& address) {
  return address.starts_with("127.") || address == "::1";
}

bool is_literal(const std::string& host) {
  in6_addr parsed;
  return inet_pton(AF_INET, host.c_str(), &parsed) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &parsed) == 1;
}

// Whether the address lies in a network that the Internet does not route to.
bool is_private(const std::string& address) {
  in_addr parsed;
  if (inet_pton(AF_INET, address.c_str(), &parsed) != 1)
    return address.starts_with("fc") || address.starts_with("fd");
  const uint32_t bits = ntohl(parsed.s_addr);
  return bits >> 24 == 10 || bits >> 20 == 0xac1 || bits >> 16 == 0xc0a8 || bits >> 22 == 0x191;
}

const Address* own_entry(const ServerOptions& options) {
  for (const auto& [name, address] : options.founders)
    if (name == options.name) return &address;
  return nullptr;
}

// Whether the flags name a node on another machine.
bool has_others_elsewhere(const ServerOptions& options, const Machine& machine) {
  std::vector<std::string> hosts;
  for (const auto& [name, address] : options.founders)
    if (name != options.name) hosts.push_back(address.host);
  for (const Address& address : options.join) hosts.push_back(address.host);
  return std::any_of(hosts.begin(), hosts.end(), [&](const std::string& host) {
    if (host == options.listen.host) return false;
    const std::vector<std::string> found = machine.resolve(host);
    return !found.empty() && std::none_of(found.begin(), found.end(), is_loopback);
  });
}

// The machine has moved since --founders was written. A name follows its machine, and an address
// that a router or a proxy forwards here is not outdated.
bool is_outdated(const Address& entry, const Address& listen, const Machine& machine) {
  if (entry == listen || !is_literal(entry.host) || !is_literal(listen.host)) return false;
  if (is_loopback(listen.host) && !is_loopback(entry.host)) return false;
  const auto& own = machine.addresses;
  const bool is_here =
      is_loopback(entry.host) || std::find(own.begin(), own.end(), entry.host) != own.end();
  return is_here || is_private(entry.host) || !is_private(listen.host);
}

}  // namespace

Result<> check_addresses(const ServerOptions& options) {
  constexpr const char* kNobody =
      ", which names no machine: write the address by which the others "
      "reach it";
  if (options.advertise && (is_wildcard(options.advertise->host) || options.advertise->port == 0))
    return fail(ErrorCode::kInvalid, "--advertise is " + to_string(*options.advertise) + kNobody);
  if (options.founders.size() > 1)
    for (const auto& [name, address] : options.founders)
      if (is_wildcard(address.host) || address.port == 0)
        return fail(ErrorCode::kInvalid,
                    "--founders has " + name + "=" + to_string(address) + kNobody);
  if (options.joins && is_wildcard(options.listen.host) && !options.advertise)
    return fail(ErrorCode::kInvalid,
                "--listen " + to_string(options.listen) +
                    " gives the other nodes no address for this one: add --advertise HOST:PORT, "
                    "or listen on one address of this machine");
  return {};
}

Result<Advertised> choose_address(const ServerOptions& options, const Machine& machine) {
  const Address& listen = options.listen;
  const Address* entry = own_entry(options);
  if (options.advertise) return Advertised{.address = options.advertise};
  if (is_wildcard(listen.host)) {
    if (entry && !is_wildcard(entry->host)) return Advertised{};
    // This node founds a cluster alone. Later members learn this address.
    Advertised chosen;
    const auto& own = machine.addresses;
    chosen.address = Address{own.empty() ? "127.0.0.1" : own.front(), listen.port};
    if (own.size() > 1)
      chosen.warning = "this machine has several addresses; it advertises " +
                       to_string(*chosen.address) + ": choose with --advertise HOST:PORT";
    return chosen;
  }
  const std::vector<std::string> listens = machine.resolve(listen.host);
  const bool only_here =
      !listens.empty() && std::all_of(listens.begin(), listens.end(), is_loopback);
  const bool is_named = !is_literal(listen.host) && listen.host != "localhost";
  const std::string means =
      "--listen " + to_string(listen) +
      (is_named && only_here ? " is " + listens.front() + " here (see /etc/hosts), and" : "") +
      " takes connections from this machine only";
  if (only_here && (!entry || *entry == listen)) {
    if (has_others_elsewhere(options, machine))
      return fail(ErrorCode::kInvalid,
                  means + ", but other nodes are elsewhere: write --listen 0.0.0.0:" +
                      std::to_string(listen.port) + " --advertise " +
                      (is_named ? to_string(listen) : "HOST:" + std::to_string(listen.port)));
    return Advertised{.warning = is_named ? means : ""};
  }
  if (entry && is_outdated(*entry, listen, machine))
    return Advertised{.founder_entry_outdated = true,
                      .warning = "--founders has this node at " + to_string(*entry) +
                                 ", but it listens on " + to_string(listen) +
                                 ": a cluster that is founded already uses the latter; "
                                 "--advertise HOST:PORT decides it"};
  if (only_here && !is_loopback(entry->host) && has_others_elsewhere(options, machine))
    return Advertised{.warning = means + ": the other nodes reach " + to_string(*entry) +
                                 " only if something forwards it here"};
  return Advertised{};
}

}  // namespace kahuna::cli
