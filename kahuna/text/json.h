// A JSON document as a tree, for a node's status and for imported files. Unlike Reader (reader.h), it
// keeps the order of fields, repeated names, and the exact text of numbers.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"

namespace kahuna::text {

struct Json {
  enum class Kind : uint8_t { kNull, kBool, kNumber, kString, kArray, kObject };
  Kind kind = Kind::kNull;
  std::string text;                // of a string or number; "true" or "false"
  std::vector<Json> items;         // of an array, or the values of an object
  std::vector<std::string> names;  // of an object's members, as many as items

  // The member's value; a null when there is none.
  const Json& operator[](std::string_view name) const;
  bool is_true() const { return kind == Kind::kBool && text == "true"; }
};

// kInvalid names the byte. Arrays and objects nest at most 32 deep. Strings need not be UTF-8.
Result<Json> parse_json(std::string_view text);
// Also accepts raw control characters in strings, since people type tabs into their files.
Result<Json> parse_imported_json(std::string_view text);

}  // namespace kahuna::text
