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
  if (is_collection(text.seen.value)) {
    text.refusal = wrong_type();
  } else if (is_marked(text.seen.value)) {
    ASSIGN_OR_RETURN(text.seen.value, collections::read_string(db, key, text.seen.value));
  }
  return text;
}

StoredText::StoredText(Database& db, std::string_view key, std::string_view text) : text_(text) {
  if (text.size() > partition::kValueBytesMax && db.has_large_values())
    header_ = collections::write_string(db, key, text);
}

Result<OpenText> open_text(Database& db, std::string_view key) {
  ASSIGN_OR_RETURN(Database::Seen seen, db.lookup(key));
  const bool is_wrong = is_collection(seen.value);
  if (is_wrong) seen.value.clear();
  ASSIGN_OR_RETURN(auto text, collections::StoredString::open(db, key, std::move(seen.value)));
  return OpenText{std::move(text), seen.exists,
                  is_wrong ? std::optional(wrong_type()) : std::nullopt};
}

Result<Reply> store_text(Database& db, std::string_view key, collections::StoredString& text,
                         Reply reply) {
  ASSIGN_OR_RETURN(const std::string begin, text.read(0, partition::kCollectionBegin.size()));
  if (auto refusal = refuse_text(begin)) return *std::move(refusal);
  db.replace(key, text.save());
  return reply;
}

std::optional<Reply> refuse_text(std::string_view value) {
  if (is_marked(value))
    return Reply::error("ERR a value may not begin with the bytes that mark a collection");
  if (value.size() <= kArgBytesMax) return std::nullopt;
  return Reply::error("ERR value is too long: " + std::to_string(value.size()) +
                      " bytes, at most " + std::to_string(kArgBytesMax));
}

}  // namespace kahuna::gateway::redis
