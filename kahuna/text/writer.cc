#include "kahuna/text/writer.h"

#include <array>
#include <cstdio>

#include "kahuna/text/reader.h"

namespace kahuna::gateway::rest {
namespace {

// Of the character that begins there; 0: it is no UTF-8.
size_t length_of(std::string_view text) {
  const auto byte = [&](size_t i) { return i < text.size() ? static_cast<uint8_t>(text[i]) : 0; };
  const uint8_t first = byte(0);
  if (first < 0x80) return 1;
  const size_t length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4) return 0;
  for (size_t i = 1; i < length; ++i)
    if ((byte(i) & 0xc0) != 0x80) return 0;
  const bool is_overlong = (first == 0xe0 && byte(1) < 0xa0) || (first == 0xf0 && byte(1) < 0x90);
  const bool is_beyond = (first == 0xed && byte(1) > 0x9f) || (first == 0xf4 && byte(1) > 0x8f);
  return is_overlong || is_beyond ? 0 : length;
}

}  // namespace

std::string quoted(std::string_view text) {
  std::string out = "\"";
  out.reserve(text.size() + 2);
  while (!text.empty()) {
    const size_t length = length_of(text);
    const char c = text[0];
    if (length == 0) {
      out += "\\ufffd";
    } else if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (const auto last = static_cast<uint8_t>(text[length - 1]);
               last < 0x20 || last == 0x7f || (c == '\xc2' && last < 0xa0)) {  // C0, DEL and C1
      std::array<char, 8> escape = {};
      std::snprintf(escape.data(), escape.size(), "\\u%04x", static_cast<unsigned>(last));
      out += escape.data();
    } else {
      out += text.substr(0, length);
    }
    text.remove_prefix(std::max<size_t>(length, 1));
  }
  out += '"';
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
Object& Object::key(std::string_view value) {
  text("key", value);
  for (std::string_view rest = value; !rest.empty(); rest.remove_prefix(length_of(rest)))
    if (length_of(rest) == 0) return bytes("key_base64", std::string(value));
  return *this;
}
Object& Object::bytes(std::string_view name, const std::optional<std::string>& value) {
  return value ? raw(name, "\"" + to_base64(*value) + "\"") : null(name);
}
Object& Object::moment(std::string_view name, const compat::Moment& value) {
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

}  // namespace kahuna::gateway::rest
