// The reply to a Redis command, as a value. writer.h encodes it in RESP2 or RESP3.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace kahuna::gateway::redis {

struct Reply {
  // kNilList is another empty value than kNil in RESP2 alone. A map lists its keys and values in turn.
  enum class Kind : uint8_t { kSimple, kError, kInteger, kBulk, kNil, kNilList, kList, kMap };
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

}  // namespace kahuna::gateway::redis
