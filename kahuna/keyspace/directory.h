// Stores the ports and users of keyspaces as keys of a reserved keyspace. `kahuna keyspace` writes
// them, and the frontends follow them.
#pragma once

#include <cstdint>
#include <string_view>

#include "runtime/ids.h"

namespace kahuna::keyspace {

inline constexpr std::string_view kDefaultName = "default", kDirectoryName = ".directory";
inline constexpr int64_t kDirectoryHistorySeconds = 86'400;

// A port's number or a user's name follows. The value is the name of a keyspace.
inline constexpr std::string_view kPortEntry = "port/", kUserEntry = "user/";
// The name of a keyspace follows. The value holds its own users and roles (kahuna/accounts).
inline constexpr std::string_view kAccountsEntry = "auth/";
// Its value seals the tokens of etcd's clients.
inline constexpr std::string_view kSecretEntry = "secret";

}  // namespace kahuna::keyspace
