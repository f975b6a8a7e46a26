// JSON as history files use it. Numbers are whole: those with a fraction or an exponent are
// kFraction.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kahuna::sim {

struct JsonField;

struct Json {
  // kNumbers: a list of one or more numbers that fit into int64_t; any other list is a kList.
  enum Kind : uint8_t {
    kNull,
    kBool,
    kNumber,
    kFraction,
    kText,
    kNumbers,
    kList,
    kObject
  } kind = kNull;
  bool flag = false;
  int64_t number = 0;
  uint64_t magnitude = 0;  // the number when it is not negative; UINT64_MAX: that, or more
  std::string text;
  std::vector<int64_t> numbers;
  std::vector<Json> list;
  std::vector<JsonField> fields;

  // Of an object; null: it has none of that name.
  const Json* find(std::string_view name) const;
};

struct JsonField {
  std::string key;
  Json value;
};

// nullopt: `text` is not one JSON value, or one with more levels.
std::optional<Json> parse_json(std::string_view text, int levels_max = 8);

// Adds `text` in quotes, in ASCII: each byte outside of it becomes \u00XX, so that any bytes
// survive.
void add_json_text(std::string& out, std::string_view text);

}  // namespace kahuna::sim
