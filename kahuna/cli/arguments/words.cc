#include "kahuna/cli/arguments/words.h"

#include <cctype>
#include <charconv>
#include <utility>

#include "kahuna/text/encoding.h"

namespace kahuna::cli {
namespace {

constexpr std::string_view kBlank = " \t\r";

std::unexpected<Error> bad_words(std::string text) {
  return fail(ErrorCode::kInvalid, std::move(text));
}

}  // namespace

std::string_view without_blanks(std::string_view text) {
  const size_t first = text.find_first_not_of(kBlank);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(kBlank) - first + 1);
}

void WordReader::skip_blanks() {
  const size_t first = rest_.find_first_not_of(kBlank);
  rest_.remove_prefix(first == std::string_view::npos ? rest_.size() : first);
}

bool WordReader::take(std::string_view text) {
  if (!rest_.starts_with(text)) return false;
  rest_.remove_prefix(text.size());
  return true;
}

Result<std::string> WordReader::word(std::string_view ends) {
  skip_blanks();
  std::string word;
  while (!rest_.empty() && kBlank.find(rest_[0]) == std::string_view::npos &&
         ends.find(rest_[0]) == std::string_view::npos) {
    if (rest_.starts_with("\u201c") || rest_.starts_with("\u201d") || rest_.starts_with("\u2018") ||
        rest_.starts_with("\u2019"))
      return bad_words("these are typographic quotes: write \" or '");
    for (const std::string_view separator : {"\v", "\f", "\xc2\x85", "\u2028", "\u2029"})
      if (rest_.starts_with(separator))
        return bad_words("the line break " + text::printable(separator) +
                         " ends no line here: save the file with LF or CRLF, or put it in quotes");
    const char c = rest_[0];
    rest_.remove_prefix(1);
    if (c == '\'' || c == '`') {
      RETURN_IF_ERROR(literal(c, word));
    } else if (c == '"') {
      RETURN_IF_ERROR(quoted(word));
    } else if (c == '\\') {
      RETURN_IF_ERROR(escape(word));
    } else {
      word.push_back(c);
    }
  }
  return word;
}

Result<> WordReader::literal(char quote, std::string& word) {
  const size_t end = rest_.find(quote);
  if (end == std::string_view::npos) return bad_words(std::string("a ") + quote + " is not closed");
  word.append(rest_.substr(0, end));
  rest_.remove_prefix(end + 1);
  return {};
}

Result<> WordReader::quoted(std::string& word) {
  while (!rest_.empty()) {
    const char c = rest_[0];
    rest_.remove_prefix(1);
    if (c == '"') return {};
    if (c != '\\') {
      word.push_back(c);
      continue;
    }
    RETURN_IF_ERROR(escape(word));
  }
  return bad_words("a \" is not closed");
}

Result<> WordReader::escape(std::string& word) {
  if (rest_.empty()) return bad_words("nothing follows the last \\");
  const char c = rest_[0];
  rest_.remove_prefix(1);
  constexpr std::string_view kNames = "abfnrtv0", kBytes("\a\b\f\n\r\t\v\0", 8);
  if (c == 'u' || c == 'U') return code_point(c == 'u' ? 4 : 8, word);
  if (c == 'x') {
    ASSIGN_OR_RETURN(const uint32_t byte, hexadecimal(2));
    word.push_back(static_cast<char>(byte));
  } else if (kNames.contains(c)) {
    word.push_back(kBytes[kNames.find(c)]);
  } else if (std::isalnum(static_cast<uint8_t>(c)) != 0) {
    return bad_words(std::string("\\") + c +
                     " is no escape; write a backslash as \\\\, or use '…'");
  } else {
    word.push_back(c);
  }
  return {};
}

// JSON writes a code point above U+FFFF as two surrogates.
Result<> WordReader::code_point(size_t digits, std::string& word) {
  ASSIGN_OR_RETURN(uint32_t code, hexadecimal(digits));
  if (code >> 10 == 0xd800 >> 10 && take("\\u")) {
    ASSIGN_OR_RETURN(const uint32_t low, hexadecimal(4));
    if (low >> 10 == 0xdc00 >> 10) code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
  }
  if ((code >= 0xd800 && code < 0xe000) || code > 0x10ffff)
    return bad_words("an escape with \\u or \\U names no character; write single bytes with \\x");
  text::append_character(word, code);
  return {};
}

Result<uint32_t> WordReader::hexadecimal(size_t digits) {
  const std::string_view part = rest_.substr(0, digits);
  uint32_t number = 0;
  if (part.size() < digits ||
      std::from_chars(part.begin(), part.end(), number, 16).ptr != part.end())
    return bad_words("\\x is followed by two hexadecimal digits, \\u by four, and \\U by eight");
  rest_.remove_prefix(digits);
  return number;
}

}  // namespace kahuna::cli
