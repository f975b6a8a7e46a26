#include "kahuna/text/writer.h"

#include <array>
#include <charconv>

#include "kahuna/text/encoding.h"

namespace kahuna::text {
namespace {

void append_quoted(std::string& out, std::string_view text) {
  out += '"';
  for (;;) {
    const size_t plain = plain_bytes(text);
    out += text.substr(0, plain);
    text.remove_prefix(plain);
    if (text.empty()) break;
    const Character first = first_character(text);
    if (!first.is_valid)
      out += "\xef\xbf\xbd";
    else if (first.code == '"' || first.code == '\\')
      out += {'\\', text[0]};
    else if (first.code == '\n')
      out += "\\n";
    else if (first.is_control())  // all are below U+10000
      out += "\\u" + to_hex(std::string{char(first.code >> 8), char(first.code)});
    else
      out += text.substr(0, first.bytes);
    text.remove_prefix(first.bytes);
  }
  out += '"';
}

}  // namespace

std::string quoted(std::string_view text) {
  std::string out;
  out.reserve(text.size() + 2);
  append_quoted(out, text);
  return out;
}

std::string list_of(const std::vector<std::string>& items) {
  std::string out = "[";
  for (const std::string& item : items) {
    if (out.size() > 1) out += ",";
    out += item;
  }
  return out + "]";
}

Object& Object::list(std::string_view name, std::vector<std::string> items) {
  constexpr size_t kLaterFieldsBytes = 256;
  std::string& out = begin(name);
  size_t bytes = out.size() + kLaterFieldsBytes;
  for (const std::string& item : items) bytes += item.size() + 1;
  out.reserve(bytes);
  out += '[';
  for (std::string& item : items) {
    if (out.back() != '[') out += ',';
    out += item;
    std::string().swap(item);
  }
  out += ']';
  return *this;
}
Object& Object::append(const Object& other) {
  if (other.text_.empty()) return *this;
  text_ += text_.empty() ? '{' : ',';
  text_.append(other.text_, 1);
  return *this;
}
Object& Object::fixed(std::string_view name, double value, int decimals) {
  std::array<char, 400> digits;  // the largest double has 309
  const auto written = std::to_chars(digits.data(), digits.data() + digits.size(), value,
                                     std::chars_format::fixed, decimals);
  return raw(name, {digits.data(), written.ptr});
}
Object& Object::text(std::string_view name, std::string_view value) {
  append_quoted(begin(name), value);
  return *this;
}
Object& Object::text_or_bytes(std::string_view name, std::string_view value) {
  return is_utf8(value) ? text(name, value) : text(std::string(name) + "_base64", to_base64(value));
}
Object& Object::key(std::string_view value) {
  text("key", value);
  return is_utf8(value) ? *this : text("key_base64", to_base64(value));
}
Object& Object::bytes(std::string_view name, const std::optional<std::string>& value) {
  return value ? raw(name, "\"" + to_base64(*value) + "\"") : null(name);
}
Object& Object::timestamp(std::string_view name, const Timestamp& value) {
  std::string& out = begin(name);
  out += "{\"n\":";
  out += std::to_string(value.node);
  out += ",\"l\":";
  out += std::to_string(value.ms);
  out += ",\"c\":";
  out += std::to_string(value.counter);
  out += '}';
  return *this;
}

}  // namespace kahuna::text
