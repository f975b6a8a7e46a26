// Encodings: UTF-8, base64, hexadecimal digits, and the text files that editors and shells save.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/error.h"

namespace kahuna::text {

// Bytes of the UTF-8 character at the front of `text`, which is not empty; 0 when it is not one.
size_t character_bytes(std::string_view text);
// Bytes of printable ASCII, other than quotes and backslashes, at the front of `text`.
size_t plain_bytes(std::string_view text);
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

// Makes `text` safe for a terminal: writes bytes that are not UTF-8, and control characters other
// than line ends and tabs, in the form \x1b.
std::string printable(std::string_view text);

// The standard alphabet, with padding.
std::string to_base64(std::string_view bytes);
std::optional<std::string> from_base64(std::string_view text);
// Two digits a byte. Writes lower case, and reads either case.
std::string to_hex(std::string_view bytes);
std::optional<std::string> from_hex(std::string_view text);

// Converts a file to UTF-8 with '\n' as its line end. Reads UTF-8 with or without a byte-order mark,
// UTF-16 with one, CRLF and CR. Otherwise kInvalid names the line or the encoding, and a remedy.
Result<std::string> decode_text(std::string_view bytes, size_t first_line = 1);

// decode_text() for a file that comes in pieces of any size. It keeps the line ends as they are, and
// never returns a CR without the LF that follows it.
class TextDecoder {
 public:
  Result<std::string> decode(std::string_view bytes, bool is_last);

 private:
  std::string pending_;
  size_t line_ = 1;
};

}  // namespace kahuna::text
