#include "kahuna/gateway/redis/commands/values.h"

#include "kahuna/gateway/redis/protocol/limits.h"

namespace kahuna::gateway::redis {

Reply string_too_long() {
  return Reply::error("ERR string exceeds maximum allowed size (" + std::to_string(kArgBytesMax) +
                      " bytes)");
}

Reply wrong_type() {
  return Reply::error("WRONGTYPE Operation against a key holding the wrong kind of value");
}

Result<Text> lookup_text(Database& db, std::string_view key) {
  ASSIGN_OR_RETURN(Database::Seen seen, db.lookup(key));
  Text text{.seen = std::move(seen), .refusal = {}};
  if (is_collection(text.seen.value)) text.refusal = wrong_type();
  return text;
}

std::optional<Reply> refuse_text(std::string_view value) {
  if (is_collection(value))
    return Reply::error("ERR a value may not begin with the bytes that mark a collection");
  if (value.size() <= kArgBytesMax) return std::nullopt;
  return Reply::error("ERR value is too long: " + std::to_string(value.size()) +
                      " bytes, at most " + std::to_string(kArgBytesMax));
}

}  // namespace kahuna::gateway::redis
