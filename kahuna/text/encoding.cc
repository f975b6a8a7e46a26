#include "kahuna/text/encoding.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <utility>

#include "kahuna/text/line_ends.h"
#include "runtime/bytes.h"

namespace kahuna::text {
namespace {

constexpr std::string_view kBase64Digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf", kUtf16Little = "\xff\xfe",
                           kUtf16Big = "\xfe\xff";
constexpr std::string_view kUtf32Little("\xff\xfe\0\0", 4), kUtf32Big("\0\0\xfe\xff", 4);

Result<std::string> from_utf16(std::string_view bytes, bool little) {
  const auto damaged = [] {
    return fail(ErrorCode::kInvalid, "the text is damaged UTF-16; save it as UTF-8");
  };
  if (bytes.size() % 2 != 0) return damaged();
  const auto unit = [&](size_t i) {
    const auto first = static_cast<uint8_t>(bytes[i]), second = static_cast<uint8_t>(bytes[i + 1]);
    return static_cast<uint32_t>(little ? first | second << 8 : first << 8 | second);
  };
  std::string out;
  for (size_t i = 0; i < bytes.size(); i += 2) {
    uint32_t code = unit(i);
    if (code >= 0xd800 && code < 0xe000) {
      if (code >= 0xdc00 || i + 4 > bytes.size()) return damaged();
      const uint32_t low = unit(i += 2);
      if (low < 0xdc00 || low >= 0xe000) return damaged();
      code = 0x10000 + ((code - 0xd800) << 10 | (low - 0xdc00));
    }
    append_character(out, code);
  }
  return out;
}

std::string with_plain_line_ends(std::string text) {
  if (text.find('\r') == std::string::npos) return text;
  std::string out;
  out.reserve(text.size());
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\r')
      out += text[i];
    else if (i + 1 == text.size() || text[i + 1] != '\n')
      out += '\n';
  }
  return out;
}

Result<> check_utf8(std::string_view text, size_t first_line) {
  for (size_t at = 0; at < text.size();) {
    const size_t bytes = std::max(plain_bytes(text.substr(at)), character_bytes(text.substr(at)));
    if (bytes != 0 && text[at] != '\0') {
      at += bytes;
      continue;
    }
    const size_t line = first_line + count_line_ends(text.substr(0, at));
    const std::string where = "line " + std::to_string(line);
    if (bytes == 0)
      return fail(ErrorCode::kInvalid,
                  where + " is not UTF-8; save the file as UTF-8, not in an older code page");
    return fail(ErrorCode::kInvalid, where +
                                         " has a zero byte: this is no text, or UTF-16 "
                                         "without a byte-order mark; save it as UTF-8");
  }
  return {};
}

}  // namespace

size_t plain_bytes(std::string_view text) {
  size_t count = 0;
  for (const char c : text) {
    if (c < ' ' || c > '~' || c == '"' || c == '\\') break;
    ++count;
  }
  return count;
}

size_t character_bytes(std::string_view text) {
  const auto byte = [&](size_t i) { return static_cast<uint8_t>(text[i]); };
  const uint8_t first = byte(0);
  if (first < 0x80) return 1;
  const size_t bytes = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4 || text.size() < bytes) return 0;
  for (size_t i = 1; i < bytes; ++i) {
    if ((byte(i) & 0xc0) != 0x80) return 0;
  }
  // Overlong forms, surrogates, and beyond U+10FFFF.
  if (first == 0xe0 && byte(1) < 0xa0) return 0;
  if (first == 0xed && byte(1) > 0x9f) return 0;
  if (first == 0xf0 && byte(1) < 0x90) return 0;
  if (first == 0xf4 && byte(1) > 0x8f) return 0;
  return bytes;
}

void append_character(std::string& out, uint32_t code) {
  const auto byte = [&](uint32_t b) { out += static_cast<char>(b); };
  if (code < 0x80) return byte(code);
  if (code < 0x800) {
    byte(0xc0 | code >> 6);
  } else if (code < 0x10000) {
    byte(0xe0 | code >> 12);
    byte(0x80 | (code >> 6 & 0x3f));
  } else {
    byte(0xf0 | code >> 18);
    byte(0x80 | (code >> 12 & 0x3f));
    byte(0x80 | (code >> 6 & 0x3f));
  }
  byte(0x80 | (code & 0x3f));
}

bool Character::is_control() const {
  return code < 0x20 || (code >= 0x7f && code < 0xa0) || (code >= 0x2028 && code <= 0x202e) ||
         (code >= 0x2066 && code <= 0x2069);
}

Character first_character(std::string_view text) {
  const size_t bytes = character_bytes(text);
  uint32_t code = static_cast<uint8_t>(text[0]);
  if (bytes <= 1) return {.code = code, .is_valid = bytes == 1};
  code &= 0x7fU >> bytes;
  for (const char c : text.substr(1, bytes - 1)) code = code << 6 | (c & 0x3f);
  return {.code = code, .bytes = bytes};
}

bool is_utf8(std::string_view text) {
  while (!text.empty()) {
    const size_t bytes = std::max(plain_bytes(text), character_bytes(text));
    if (bytes == 0) return false;
    text.remove_prefix(bytes);
  }
  return true;
}

std::string printable(std::string_view text) {
  std::string shown;
  while (!text.empty()) {
    const Character first = first_character(text);
    if (first.is_valid && (!first.is_control() || first.code == '\n' || first.code == '\t')) {
      shown += text.substr(0, first.bytes);
    } else {
      for (const char& c : text.substr(0, first.bytes)) shown += "\\x" + to_hex({&c, 1});
    }
    text.remove_prefix(first.bytes);
  }
  return shown;
}

std::optional<std::string> from_base64(std::string_view text) {
  if (text.size() % 4 != 0) return std::nullopt;
  for (int padding = 0; padding < 2 && text.ends_with('='); ++padding) text.remove_suffix(1);
  static const std::array<int8_t, 256> kValues = [] {
    std::array<int8_t, 256> values;
    values.fill(-1);
    for (size_t i = 0; i < kBase64Digits.size(); ++i)
      values[static_cast<uint8_t>(kBase64Digits[i])] = static_cast<int8_t>(i);
    return values;
  }();
  std::string bytes(text.size() * 3 / 4, '\0');
  char* to = bytes.data();
  uint32_t bits = 0;
  int count = 0;
  for (const char c : text) {
    const int8_t value = kValues[static_cast<uint8_t>(c)];
    if (value < 0) return std::nullopt;
    bits = bits << 6 | static_cast<uint32_t>(value);
    count += 6;
    if (count < 8) continue;
    count -= 8;
    *to++ = static_cast<char>(bits >> count);
  }
  return bytes;
}

std::string to_base64(std::string_view bytes) {
  std::string text((bytes.size() + 2) / 3 * 4, '=');
  char* to = text.data();
  uint32_t bits = 0;
  int count = 0;
  for (const char c : bytes) {
    bits = bits << 8 | static_cast<uint8_t>(c);
    for (count += 8; count >= 6; count -= 6) *to++ = kBase64Digits[bits >> (count - 6) & 63];
  }
  if (count > 0) *to = kBase64Digits[bits << (6 - count) & 63];
  return text;
}

std::string to_hex(std::string_view bytes) {
  std::string text;
  for (const char c : bytes) append_hex(text, static_cast<uint8_t>(c), 2);
  return text;
}

std::optional<std::string> from_hex(std::string_view text) {
  if (text.size() % 2 != 0) return std::nullopt;
  std::string bytes;
  for (const char* at = text.data(); at != text.data() + text.size(); at += 2) {
    uint8_t byte = 0;
    if (std::from_chars(at, at + 2, byte, 16).ptr != at + 2) return std::nullopt;
    bytes += static_cast<char>(byte);
  }
  return bytes;
}

namespace {

Result<std::string> to_utf8(std::string_view bytes, size_t first_line) {
  if (bytes.starts_with(kUtf32Little) || bytes.starts_with(kUtf32Big))
    return fail(ErrorCode::kInvalid, "the text is UTF-32; save it as UTF-8");
  std::string text;
  if (bytes.starts_with(kUtf16Little) || bytes.starts_with(kUtf16Big)) {
    ASSIGN_OR_RETURN(text, from_utf16(bytes.substr(2), bytes.starts_with(kUtf16Little)));
  } else {
    text = bytes.substr(bytes.starts_with(kUtf8Mark) ? kUtf8Mark.size() : 0);
  }
  RETURN_IF_ERROR(check_utf8(text, first_line));
  return text;
}

}  // namespace

Result<std::string> decode_text(std::string_view bytes, size_t first_line) {
  ASSIGN_OR_RETURN(std::string text, to_utf8(bytes, first_line));
  return with_plain_line_ends(std::move(text));
}

Result<std::string> TextDecoder::decode(std::string_view bytes, bool is_last) {
  pending_ += bytes;
  if (!is_last && pending_.size() < 2 * kUtf32Little.size()) return "";
  const bool is_little = pending_.starts_with(kUtf16Little),
             is_wide = is_little || pending_.starts_with(kUtf16Big);
  const size_t width = is_wide ? 2 : 1;
  const auto unit = [&](size_t at) -> uint32_t {
    const auto first = static_cast<uint8_t>(pending_[at]),
               last = static_cast<uint8_t>(pending_[at + width - 1]);
    if (!is_wide) return first;
    return is_little ? first | last << 8 : first << 8 | last;
  };
  const auto continues = [&](size_t at) {
    return is_wide ? (unit(at) & 0xfc00) == 0xdc00 : (unit(at) & 0xc0) == 0x80;
  };
  // The next piece begins with a whole character, and not between CR and LF.
  size_t end = is_last ? pending_.size() : (pending_.size() / width - 1) * width;
  for (size_t steps = is_wide ? 1 : 3; !is_last && steps > 0 && continues(end); --steps)
    end -= width;
  if (!is_last && unit(end) == '\n' && unit(end - width) == '\r') end -= width;
  ASSIGN_OR_RETURN(std::string text, to_utf8(std::string_view(pending_).substr(0, end), line_));
  line_ += count_line_ends(text);
  // The mark makes the rest a text of the same encoding.
  pending_.replace(0, end, is_wide ? std::string(pending_, 0, 2) : std::string(kUtf8Mark));
  return text;
}

}  // namespace kahuna::text
