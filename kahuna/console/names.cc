#include "kahuna/console/names.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "kahuna/console/output.h"
#include "kahuna/text/encoding.h"

namespace kahuna::console {
namespace {

// Code points without a glyph of their own: unusual spaces, joiners, selectors, tags, and the
// accents that look like a part of the letter before them. page.ts of the dashboard has a like rule.
constexpr std::pair<uint32_t, uint32_t> kInvisible[] = {
    {0xa0, 0xa0},      {0xad, 0xad},     {0x300, 0x36f},   {0x61c, 0x61c},     {0x115f, 0x1160},
    {0x1680, 0x1680},  {0x17b4, 0x17b5}, {0x180b, 0x180f}, {0x2000, 0x200f},   {0x202f, 0x202f},
    {0x205f, 0x206f},  {0x2800, 0x2800}, {0x3000, 0x3000}, {0x3164, 0x3164},   {0xfe00, 0xfe0f},
    {0xfeff, 0xfeff},  {0xffa0, 0xffa0}, {0xfff0, 0xfffd}, {0x1bca0, 0x1bca3}, {0x1d173, 0x1d17a},
    {0xe0000, 0xe0fff}};

bool needs_escape(const text::Character& character, Reader reader) {
  if (character.is_control()) return true;
  if (reader == Reader::kProgram || (character.is_valid && character.code < 0x80)) return false;
  return !character.is_valid || std::ranges::any_of(kInvisible, [&](const auto& range) {
    return character.code >= range.first && character.code <= range.second;
  });
}

bool needs_quotes(std::string_view name, Reader reader) {
  const bool is_ambiguous =
      reader == Reader::kPerson
          ? name.empty() || name.starts_with('"') || name.starts_with(' ') || name.ends_with(' ')
          : name.starts_with('"') && name.ends_with('"') && name.contains('\\');
  while (!name.empty() && !is_ambiguous) {
    const text::Character character = text::first_character(name);
    if (needs_escape(character, reader)) return true;
    name.remove_prefix(character.bytes);
  }
  return is_ambiguous;
}

std::string escape_of(const text::Character& character) {
  const uint32_t code = character.code;
  if (code == '\n') return "\\n";
  if (code == '\t') return "\\t";
  if (code == '\r') return "\\r";
  if (character.bytes == 1) return fmt::format("\\x{:02x}", code);
  return code > 0xffff ? fmt::format("\\U{:08x}", code) : fmt::format("\\u{:04x}", code);
}

}  // namespace

std::string in_quotes(std::string_view name) {
  std::string out = "\"";
  while (!name.empty()) {
    const text::Character character = text::first_character(name);
    if (name[0] == '"' || name[0] == '\\') out += '\\';
    if (needs_escape(character, Reader::kPerson))
      out += escape_of(character);
    else
      out += name.substr(0, character.bytes);
    name.remove_prefix(character.bytes);
  }
  return out + '"';
}

std::string shown(std::string_view name, Reader reader) {
  return needs_quotes(name, reader) ? in_quotes(name) : std::string(name);
}

std::string listed(std::string_view name) {
  return shown(name, writes_to_terminal() ? Reader::kPerson : Reader::kProgram);
}

std::string listed_value(std::string_view value) {
  return writes_to_terminal() ? shown(value, Reader::kProgram) : std::string(value);
}

}  // namespace kahuna::console
