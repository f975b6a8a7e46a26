// The reply to a Redis command, as a value. writer.h encodes it in RESP2 or RESP3.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace kahuna::gateway::redis {

struct Reply {
  enum class Kind : uint8_t {
    kSimple,
    kError,
    kInteger,
    kBulk,
    kNil,
    kNilList,  // differs from kNil in RESP2 alone
    kList,
    // RESP2 writes these four as flat lists. A map and pairs list their two parts in turn.
    kMap,
    kPairs,  // a list of two-item lists, such as members with their scores
    kSet,
    kPush,
    // RESP2 writes these three as bulk strings of `text`, and a boolean as an integer.
    kDouble,
    kBigNumber,
    kVerbatim,  // `text` begins with its format, such as "txt:", which RESP2 leaves out
    kBoolean,   // `number` is 0 or 1
    kKeyed,     // a map that RESP2 writes as a list of two-item lists
  };
  Kind kind = Kind::kNil;
  int64_t number = 0;
  std::string text;
  std::vector<Reply> items;

  static Reply simple(std::string text) { return {.kind = Kind::kSimple, .text = std::move(text)}; }
  static Reply ok() { return simple("OK"); }
  // `text` begins with the code that programs match: "ERR …".
  static Reply error(std::string text) { return {.kind = Kind::kError, .text = std::move(text)}; }
  static Reply integer(int64_t number) { return {.kind = Kind::kInteger, .number = number}; }
  static Reply bulk(std::string text) { return {.kind = Kind::kBulk, .text = std::move(text)}; }
  static Reply nil() { return {}; }
  static Reply list(std::vector<Reply> items) {
    return {.kind = Kind::kList, .items = std::move(items)};
  }
};

// About its memory.
inline size_t reply_bytes(const Reply& reply) {
  size_t bytes = reply.text.size();
  for (const Reply& item : reply.items) bytes += sizeof(Reply) + reply_bytes(item);
  return bytes;
}

inline bool is_nil(const Reply& reply) {
  return reply.kind == Reply::Kind::kNil || reply.kind == Reply::Kind::kNilList;
}

}  // namespace kahuna::gateway::redis
