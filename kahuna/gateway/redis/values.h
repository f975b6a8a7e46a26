// The encoding of a Redis value: a string, or a small hash.
//
// A hash is one value: kHashBegin, then each field and its value in insertion order. Each follows
// its length (32 bits, little-endian). No human-readable text begins with kHashBegin.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/gateway/redis/database.h"
#include "kahuna/gateway/redis/reply.h"

namespace kahuna::gateway::redis {

inline constexpr std::string_view kHashBegin{"\xff\0kahuna hash 1\0", 16};

inline bool is_hash(std::string_view value) {
  return value.starts_with(kHashBegin);
}
Reply wrong_type();

// The string value of a key, or the error if it is a hash.
struct Text {
  Database::Seen seen;
  std::optional<Reply> refusal;
};
Result<Text> lookup_text(Database& db, std::string_view key);
// The error if the value cannot be stored as a string.
std::optional<Reply> refuse_text(std::string_view value);

// Fields and values, as views into the hash. None: the value is damaged.
using Fields = std::vector<std::pair<std::string_view, std::string_view>>;
std::optional<Fields> read_hash(std::string_view value);
std::string write_hash(const Fields& fields);

}  // namespace kahuna::gateway::redis
