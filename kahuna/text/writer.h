// The JSON writer. It appends to a string, field by field, and builds no tree.
//
// Names of fields are not escaped: they must hold no quotes, backslashes or control characters.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace kahuna::text {

// `text` as a JSON string. Bytes that are not UTF-8 become U+FFFD. Characters that a terminal acts
// on (Character::is_control) are escaped.
std::string quoted(std::string_view text);

// A truth value, a number or a string as JSON.
template <class Value>
std::string json_value(const Value& value) {
  if constexpr (std::is_same_v<Value, bool>)
    return value ? "true" : "false";
  else if constexpr (std::is_enum_v<Value>)
    return std::to_string(static_cast<int>(value));
  else if constexpr (std::is_arithmetic_v<Value>)
    return std::to_string(value);
  else
    return text::quoted(value);
}

// An array of `items`, which are JSON already.
std::string list_of(const std::vector<std::string>& items);
// An array of truth values, numbers and strings.
std::string tuple_of(const auto&... values) {
  return list_of({json_value(values)...});
}

class Object {
 public:
  template <class Number>
  Object& number(std::string_view name, Number value) {
    if constexpr (std::is_enum_v<Number>)
      return raw(name, json_value(value));
    else
      return raw(name, std::to_string(value));
  }
  // A finite number with `decimals` digits behind the point.
  Object& fixed(std::string_view name, double value, int decimals);
  Object& text(std::string_view name, std::string_view value);
  // `name` if `value` is UTF-8, or else NAME_base64.
  Object& text_or_bytes(std::string_view name, std::string_view value);
  // "key", and also "key_base64" if the key is not UTF-8.
  Object& key(std::string_view value);
  Object& truth(std::string_view name, bool value) { return raw(name, value ? "true" : "false"); }
  Object& null(std::string_view name) { return raw(name, "null"); }
  // In base64, or null.
  Object& bytes(std::string_view name, const std::optional<std::string>& value);

  // A hybrid logical timestamp, as {"n":node,"l":ms,"c":counter}. Any type with these members serves.
  struct Timestamp {
    int32_t node = 0;
    int64_t ms = 0;
    uint32_t counter = 0;
  };
  template <class Moment = Timestamp>
  Object& moment(std::string_view name, const Moment& value) {
    return timestamp(name, {value.node, value.ms, value.counter});
  }

  // `json` is JSON already.
  Object& raw(std::string_view name, std::string_view json) {
    begin(name) += json;
    return *this;
  }
  Object& object(std::string_view name, const Object& value) { return raw(name, value.json()); }
  // An array of `items`, which are JSON already. Frees them one by one.
  Object& list(std::string_view name, std::vector<std::string> items);
  // An array of truth values, numbers or strings.
  Object& values(std::string_view name, const auto& range) {
    std::vector<std::string> items;
    for (const auto& each : range) items.push_back(json_value(each));
    return list(name, std::move(items));
  }
  // Adds the fields of `other`.
  Object& append(const Object& other);

  // json(), without a copy. Leaves the object empty.
  std::string take() { return text_.empty() ? "{}" : std::exchange(text_ += '}', {}); }
  std::string json() const { return text_.empty() ? "{}" : text_ + "}"; }

 private:
  // Writes the name; the caller appends the value.
  std::string& begin(std::string_view name) {
    constexpr size_t kUsualBytes = 160;
    if (text_.empty()) text_.reserve(kUsualBytes);
    text_ += text_.empty() ? "{\"" : ",\"";
    text_ += name;
    return text_ += "\":";
  }
  Object& timestamp(std::string_view name, const Timestamp& value);

  std::string text_;  // without the closing brace
};

}  // namespace kahuna::text
