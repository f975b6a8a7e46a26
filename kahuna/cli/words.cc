#include "kahuna/cli/words.h"

#include <cstdint>
#include <optional>
#include <utility>

namespace kahuna::cli {
namespace {

constexpr std::string_view kBlank = " \t\r";

std::unexpected<Error> bad_words(std::string text) {
  return fail(ErrorCode::kInvalid, std::move(text));
}

std::optional<uint8_t> digit_of(char c) {
  if (c >= '0' && c <= '9') return static_cast<uint8_t>(c - '0');
  if (c >= 'a' && c <= 'f') return static_cast<uint8_t>(c - 'a' + 10);
  if (c >= 'A' && c <= 'F') return static_cast<uint8_t>(c - 'A' + 10);
  return std::nullopt;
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
  if (c == 'x') {
    const auto high = rest_.size() < 2 ? std::nullopt : digit_of(rest_[0]);
    const auto low = rest_.size() < 2 ? std::nullopt : digit_of(rest_[1]);
    if (!high || !low) return bad_words("\\x is followed by two hexadecimal digits");
    word.push_back(static_cast<char>(*high << 4 | *low));
    rest_.remove_prefix(2);
  } else {
    word.push_back(c == 'n' ? '\n' : c == 't' ? '\t' : c == 'r' ? '\r' : c == '0' ? '\0' : c);
  }
  return {};
}

}  // namespace kahuna::cli
