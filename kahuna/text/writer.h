// Writes a JSON object, field by field. Names are written as they are: without quotes or control characters.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/gateway/compat/operations.h"

namespace kahuna::gateway::rest {

// In quotes. Bytes that are no UTF-8 become U+FFFD.
std::string quoted(std::string_view text);
std::string list_of(const std::vector<std::string>& items);

class Object {
 public:
  template <class Number>
  Object& number(std::string_view name, Number value) {
    if constexpr (std::is_enum_v<Number>)
      return raw(name, std::to_string(static_cast<int>(value)));
    else
      return raw(name, std::to_string(value));
  }
  Object& text(std::string_view name, std::string_view value) { return raw(name, quoted(value)); }
  // "key", and beside it "key_base64" if the key is not UTF-8.
  Object& key(std::string_view value);
  Object& truth(std::string_view name, bool value) { return raw(name, value ? "true" : "false"); }
  Object& null(std::string_view name) { return raw(name, "null"); }
  // In base64; nothing: null.
  Object& bytes(std::string_view name, const std::optional<std::string>& value);
  Object& moment(std::string_view name, const compat::Moment& value);
  // JSON already.
  Object& raw(std::string_view name, std::string_view json) {
    begin(name) += json;
    return *this;
  }
  // A list of JSON texts, which it frees one by one.
  Object& list(std::string_view name, std::vector<std::string> items);
  // json(), without a copy. Leaves the object empty.
  std::string take() { return text_.empty() ? "{}" : std::exchange(text_ += '}', {}); }
  std::string json() const { return text_.empty() ? "{}" : text_ + "}"; }

 private:
  // A field's value follows.
  std::string& begin(std::string_view name) {
    constexpr size_t kUsualBytes = 160;
    if (text_.empty()) text_.reserve(kUsualBytes);
    text_ += text_.empty() ? "{\"" : ",\"";
    text_ += name;
    return text_ += "\":";
  }

  std::string text_;
};

}  // namespace kahuna::gateway::rest
