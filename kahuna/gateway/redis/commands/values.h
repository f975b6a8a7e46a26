// Tells strings from collections (collections/collection.h) for the commands on strings.
#pragma once

#include <optional>
#include <string_view>

#include "kahuna/collections/paged_string.h"
#include "kahuna/gateway/redis/commands/database.h"
#include "kahuna/gateway/redis/protocol/reply.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::gateway::redis {

// The value of a collection or of a paged string.
inline bool is_marked(std::string_view value) {
  return value.starts_with(partition::kCollectionBegin);
}
inline bool is_collection(std::string_view value) {
  return is_marked(value) && !collections::is_paged_string(value);
}
Reply wrong_type();
Reply string_too_long();

// The whole string of a key, or the error if it is a collection.
struct Text {
  Database::Seen seen;
  std::optional<Reply> refusal;
};
Result<Text> lookup_text(Database& db, std::string_view key);
// The error if the value cannot be stored as a string.
std::optional<Reply> refuse_text(std::string_view value);

// The value for Database::put(). It writes the pages of a long text, and copies no short one.
class StoredText {
 public:
  StoredText(Database& db, std::string_view key, std::string_view text);
  operator std::string_view() const { return header_.empty() ? text_ : header_; }

 private:
  std::string_view text_;
  std::string header_;
};

// For commands on a part of a string. A missing key and a collection have an empty one.
struct OpenText {
  collections::StoredString text;
  bool exists = false;
  std::optional<Reply> refusal;
};
Result<OpenText> open_text(Database& db, std::string_view key);
// Keeps the key's expiry. Returns `reply`, or the error of refuse_text().
Result<Reply> store_text(Database& db, std::string_view key, collections::StoredString& text,
                         Reply reply);

}  // namespace kahuna::gateway::redis
