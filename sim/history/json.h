// Reads and writes the JSON of history files. Numbers are whole: those with a fraction, an exponent or more than
// 64 bits are kFraction. Texts are UTF-8; the escapes \udc80 to \udcff stand for single bytes, as in Python.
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
  bool flag = false, is_negative = false;
  int64_t number = 0;
  uint64_t magnitude = 0;  // the number without its sign
  std::string text;
  std::vector<int64_t> numbers;
  std::vector<Json> list;
  std::vector<JsonField> fields;

  bool is_int64() const { return kind == kNumber && (number < 0) == is_negative; }
  // Of an object; null: it has none of that name.
  const Json* find(std::string_view name) const;
};

struct JsonField {
  std::string key;
  Json value;
};

// nullopt: `text` is not one JSON value, or one with more levels.
std::optional<Json> parse_json(std::string_view text, int levels_max = 8);

// Adds `text` in quotes, in ASCII: parse_json() reads the same bytes back.
void add_json_text(std::string& out, std::string_view text);

}  // namespace kahuna::sim
