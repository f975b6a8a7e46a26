// Tells strings from collections (collections/collection.h) for the commands on strings.
#pragma once

#include <optional>
#include <string_view>

#include "kahuna/gateway/redis/commands/database.h"
#include "kahuna/gateway/redis/protocol/reply.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::gateway::redis {

inline bool is_collection(std::string_view value) {
  return value.starts_with(partition::kCollectionBegin);
}
Reply wrong_type();
Reply string_too_long();

// The string value of a key, or the error if it is a collection.
struct Text {
  Database::Seen seen;
  std::optional<Reply> refusal;
};
Result<Text> lookup_text(Database& db, std::string_view key);
// The error if the value cannot be stored as a string.
std::optional<Reply> refuse_text(std::string_view value);

}  // namespace kahuna::gateway::redis
