#include "kahuna/cli/arguments/settings.h"

#include <algorithm>
#include <cstdlib>

namespace kahuna::cli {

std::optional<std::string> environment(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  const std::string_view text = console::trimmed(value ? value : "");
  return text.empty() ? std::nullopt : std::optional<std::string>(text);
}

std::vector<std::string> parts_of(std::string_view list) {
  std::vector<std::string> parts;
  while (!list.empty()) {
    const size_t end = std::min(list.find(','), list.size());
    const std::string_view part = console::trimmed(list.substr(0, end));
    if (!part.empty()) parts.emplace_back(part);
    list.remove_prefix(std::min(end + 1, list.size()));
  }
  return parts;
}

Result<Address> read_address(const std::string& where, std::string_view text, Port port) {
  const auto refuse = [&](const std::string& why) {
    return fail(ErrorCode::kInvalid, where + ": " + why);
  };
  const Result<std::string> clean = console::clean_setting(text, console::Setting::kText);
  if (!clean) return refuse(clean.error().text);
  if (clean->find_first_of(" ;") != std::string::npos)
    return refuse("'" + *clean +
                  "' is no address; separate addresses by commas: HOST:PORT,HOST:PORT");
  if (clean->find('/') != std::string::npos)
    return refuse("'" + *clean + "' is no address; write HOST:PORT, without 'http://' or a path");
  Result<Address> address = parse_address(*clean);
  if (!address) return refuse(address.error().text);
  if (address->port == 0 && port == Port::kNamed)
    return refuse("'" + *clean + "' has port 0, where no server can listen");
  return address;
}

Result<std::vector<Address>> read_addresses(const std::string& where, std::string_view list) {
  std::vector<Address> addresses;
  for (const std::string& part : parts_of(list)) {
    ASSIGN_OR_RETURN(Address address, read_address(where, part));
    addresses.push_back(std::move(address));
  }
  return addresses;
}

Result<std::vector<Address>> read_endpoints(const std::string& where, std::string_view list,
                                            bool has_tls) {
  std::vector<Address> addresses;
  for (const std::string& part : parts_of(list)) {
    if (part.contains('@'))
      return fail(ErrorCode::kInvalid, where + ": an endpoint holds no credentials; use --user");
    if (part.starts_with("https://") && !has_tls)
      return fail(ErrorCode::kInvalid, where + ": '" + part + "' asks for TLS; add --tls-ca");
    std::string_view text = part;
    for (const std::string_view scheme : {"http://", "https://", "tcp://", "kahuna://"})
      if (part.starts_with(scheme)) text.remove_prefix(scheme.size());
    if (text.ends_with('/')) text.remove_suffix(1);
    ASSIGN_OR_RETURN(addresses.emplace_back(), read_address(where, text));
  }
  return addresses;
}

Result<std::vector<std::pair<std::string, Address>>> read_founders(std::string_view list) {
  std::vector<std::pair<std::string, Address>> founders;
  for (const std::string& part : parts_of(list)) {
    const size_t equals = part.find('=');
    if (equals == std::string::npos || equals == 0) {
      return fail(ErrorCode::kInvalid,
                  "--founders has '" + part +
                      "'; write NAME=HOST:PORT,NAME=HOST:PORT,… the same on every node");
    }
    const std::string name(console::trimmed(std::string_view(part).substr(0, equals)));
    RETURN_IF_ERROR(check_name("--founders", name));
    ASSIGN_OR_RETURN(Address address, read_address("--founders", part.substr(equals + 1)));
    for (const auto& [other_name, other] : founders) {
      if (other_name == name || other == address) {
        return fail(ErrorCode::kInvalid, "--founders names '" + part + "' twice");
      }
    }
    founders.emplace_back(name, std::move(address));
  }
  return founders;
}

Result<> check_name(const std::string& where, const std::string& name) {
  if (valid_name(name)) return {};
  return fail(ErrorCode::kInvalid,
              where + " has the name '" + name + "': use 1..64 of letters, digits, '-', '_', '.'");
}

Result<> one_of(const std::string& where, const std::string& value,
                const std::vector<std::string>& allowed) {
  std::string list;
  for (const std::string& word : allowed) {
    if (word == value) return {};
    list += (list.empty() ? "" : ", ") + word;
  }
  return fail(ErrorCode::kInvalid, where + " must be one of " + list + ", not '" + value + "'");
}

Result<> assign(std::string& target, console::Setting kind, const std::string& text,
                const std::string& where) {
  Result<std::string> clean = console::clean_setting(text, kind);
  if (!clean) return fail(ErrorCode::kInvalid, where + ": " + clean.error().text);
  target = std::move(*clean);
  return {};
}

Result<> assign(uint64_t& target, console::Setting, const std::string& text,
                const std::string& where) {
  std::string clean;
  RETURN_IF_ERROR(assign(clean, console::Setting::kNumber, text, where));
  const Result<uint64_t> count = text::read_count(clean);
  if (!count) return fail(ErrorCode::kInvalid, where + ": " + count.error().text);
  target = *count;
  return {};
}

}  // namespace kahuna::cli
