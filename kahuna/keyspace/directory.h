// The ports and users of keyspaces are keys of a reserved keyspace. `kahuna keyspace` writes them, and the doors follow them.
#pragma once

#include "kahuna/keyspace/messages.h"

namespace kahuna::keyspace {

inline constexpr std::string_view kDefaultName = "default", kDirectoryName = ".directory";
inline constexpr int64_t kDirectoryHistorySeconds = 86'400;

// A port's number or a user's name follows. The value is the name of a keyspace.
inline constexpr std::string_view kPortEntry = "port/", kUserEntry = "user/";
// Its value seals the tokens of etcd's clients.
inline constexpr std::string_view kSecretEntry = "secret";

// A role's grant on a prefix in a keyspace is stored with this text in front of the prefix.
inline std::string grant_scope(std::string_view name) {
  return std::string(kNamePrefix).append(name).append("/");
}

}  // namespace kahuna::keyspace
