// Text as editors and shells of any system save it, to UTF-8 with '\n' at the ends of lines; and bytes as text.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "runtime/error.h"

namespace kahuna::console {

// Bytes of the UTF-8 character at the front of `text`, which is not empty; 0 when it is not one.
size_t character_bytes(std::string_view text);
bool is_utf8(std::string_view text);

// A UTF-8 character, or a single byte that is not UTF-8.
struct Character {
  uint32_t code = 0;  // the code point, or that byte
  size_t bytes = 1;
  bool is_valid = true;
  // A terminal acts on it: C0, DEL, C1, line separators, and overrides of the writing direction.
  bool is_control() const;
};
// `text` is not empty.
Character first_character(std::string_view text);
// Appends the code point as UTF-8.
void append_character(std::string& out, uint32_t code);

// For a terminal: control characters but for line ends and tabs, and bytes that are not UTF-8, come as
// \x1b.
std::string printable(std::string_view text);

// `text` in quotes, escaped for JSON, without a raw control character. Bytes that are not UTF-8 become U+FFFD.
std::string json_string(std::string_view text);
std::string base64(std::string_view bytes);

// Reads UTF-8, with a byte-order mark or without, and UTF-16 with one; CRLF and CR end lines, too.
// kInvalid for other encodings: the text says which line, or which encoding, and what to do.
Result<std::string> decode_text(std::string_view bytes);

}  // namespace kahuna::console
