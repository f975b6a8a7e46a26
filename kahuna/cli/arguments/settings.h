// Parses lists, addresses, names, choices and numbers alike in flags, variables and files. `where`
// names the setting's source, and opens the text of its error.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/console/setting.h"
#include "runtime/error.h"
#include "runtime/host.h"

namespace kahuna::cli {

// Returns an environment variable, trimmed. An empty one counts as unset.
std::optional<std::string> environment(const std::string& name);

// The parts of a list with commas, trimmed, without empty ones.
std::vector<std::string> parts_of(std::string_view list);

// HOST:PORT. Port 0 lets the system pick a port, and is valid only for listening.
enum class Port : uint8_t { kNamed, kAny };
Result<Address> read_address(const std::string& where, std::string_view text,
                             Port port = Port::kNamed);
Result<std::vector<Address>> read_addresses(const std::string& where, std::string_view list);

// A client's endpoints: addresses, or URLs without a path. https:// needs `has_tls`.
Result<std::vector<Address>> read_endpoints(const std::string& where, std::string_view list,
                                            bool has_tls);

// The value of --founders: NAME=HOST:PORT,… without a repeated name or address.
Result<std::vector<std::pair<std::string, Address>>> read_founders(std::string_view list);

Result<> check_name(const std::string& where, const std::string& name);
Result<> one_of(const std::string& where, const std::string& value,
                const std::vector<std::string>& allowed);

// Assigns a setting from a variable or file.
Result<> assign(std::string& target, console::Setting kind, const std::string& text,
                const std::string& where);
Result<> assign(uint64_t& target, console::Setting kind, const std::string& text,
                const std::string& where);

}  // namespace kahuna::cli
