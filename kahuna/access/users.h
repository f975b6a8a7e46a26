// The users and roles of a cluster, as a value.
//
//   UR1 a role grants rights on prefixes. Rights only add up: no grant takes any away;
//   UR2 every role that a user has exists;
//   UR3 the record holds no user "root": each node has root's password from a file;
//   UR4 users that were made before any node had root's password are a draft. The first node with
//       that password ends the draft for good.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace kahuna::access {

// Each right includes the lower ones. The numbers are stored.
enum class Right : uint8_t { kNone = 0, kRead = 1, kWrite = 2, kAdmin = 3 };
inline constexpr std::array<std::string_view, 4> kRightNames{"none", "read", "write", "admin"};
inline std::string name_of(Right right) {
  return std::string(kRightNames[static_cast<size_t>(right)]);
}

inline constexpr std::string_view kRoot = "root";
// Every client has this role, with credentials or without.
inline constexpr std::string_view kAnonymous = "anonymous";
inline constexpr size_t kRecordBytesMax = size_t{512} << 10;
inline constexpr size_t kPrefixBytesMax = 1024;

using Grants = std::map<std::string, Right>;  // by prefix

// The right on `name`, and so on every name that begins with it.
Right right_on(const Grants& grants, std::string_view name);

struct User {
  std::string password_hash;  // empty: none; it may be a pair (secrets.h)
  std::set<std::string> roles;
  std::map<std::string, std::string> tokens;           // digests by label
  std::map<std::string, int64_t> token_expiries = {};  // by label, in milliseconds since 1970

  // 0: never.
  int64_t expiry_of(const std::string& label) const {
    const auto found = token_expiries.find(label);
    return found == token_expiries.end() ? 0 : found->second;
  }
  friend bool operator==(const User&, const User&) = default;
};

struct Users {
  std::map<std::string, User> users;
  std::map<std::string, Grants> roles;
  bool is_draft = false;  // UR4

  bool is_empty() const { return users.empty() && roles.empty(); }
  bool are_enforced() const { return !is_draft && !is_empty(); }
  // The grants of all roles of that user and of the anonymous role.
  Grants grants_of(const std::string& user) const;
  // Each password hash becomes "set", or "two" for a pair, and each digest empty.
  Users without_secrets() const;
  friend bool operator==(const Users&, const Users&) = default;
};

std::string encode(const Users& users);
std::optional<Users> decode_users(std::string_view bytes);

// A client's text for messages and logs: in quotes, cut at 128 bytes, unprintable bytes as \xNN.
std::string shown(std::string_view text);

}  // namespace kahuna::access
