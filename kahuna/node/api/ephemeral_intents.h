// The names of ephemeral keys in two-phase commit (../transactions/ephemeral_commit.h). A
// transaction's record and a blocking intent name such a key with a reserved prefix. So every node
// that resolves the intent knows its store.
#pragma once

#include <string>
#include <string_view>

namespace kahuna::node {

inline constexpr std::string_view kEphemeralNamePrefix = "__kahuna:ephemeral:";

inline std::string ephemeral_name(std::string_view key) {
  return std::string(kEphemeralNamePrefix).append(key);
}

struct IntentKey {
  std::string_view key;
  bool ephemeral = false;
};
inline IntentKey intent_key(std::string_view name) {
  const bool ephemeral = name.starts_with(kEphemeralNamePrefix);
  return {name.substr(ephemeral ? kEphemeralNamePrefix.size() : 0), ephemeral};
}

// Both take a txn::Intent that names a key.
std::string as_ephemeral_intent(std::string_view intent);
bool is_ephemeral_intent(std::string_view intent);

}  // namespace kahuna::node
