// Prefixes of a keyspace's keys: as ranges, and in the grants of roles.
#pragma once

#include "kahuna/keyspace/messages.h"

namespace kahuna::keyspace {

// All keys that begin with `prefix`.
inline Keys keys_under(const std::string& prefix) {
  const std::string zero(1, '\0');
  std::string end = prefix.substr(0, prefix.find_last_not_of('\xff') + 1);
  if (!end.empty()) ++end.back();
  return {prefix.empty() ? zero : prefix, end.empty() ? zero : end};
}

// A role's grant on a prefix in a keyspace is stored with this text in front of the prefix.
inline std::string grant_scope(std::string_view name) {
  return std::string(kNamePrefix).append(name).append("/");
}

// The keyspace and the prefix of a stored grant. The keyspace of a native grant is empty.
inline std::pair<std::string_view, std::string_view> split_grant(std::string_view stored) {
  const size_t slash = stored.find('/');
  if (!stored.starts_with(kNamePrefix) || slash == std::string_view::npos) return {{}, stored};
  return {stored.substr(0, slash).substr(kNamePrefix.size()), stored.substr(slash + 1)};
}

}  // namespace kahuna::keyspace
