#include "sim/application/call_text.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>

#include "kahuna/text/encoding.h"
#include "runtime/bytes.h"
#include "runtime/hash.h"

namespace kahuna::sim {

std::string brief(std::string_view bytes) {
  constexpr size_t kShownBytes = 64;
  std::string shown;
  std::string_view rest = bytes;
  while (!rest.empty() && shown.size() < kShownBytes) {
    const std::string_view first = rest.substr(0, text::first_character(rest).bytes);
    shown += first == "\n" ? "\\n" : first == "\t" ? "\\t" : text::printable(first);
    rest.remove_prefix(first.size());
  }
  if (!rest.empty()) return fmt::format("'{}...' ({} bytes)", shown, bytes.size());
  return shown.empty() || shown.contains(' ') || shown != bytes ? "'" + shown + "'" : shown;
}

uint64_t shape_of(std::string_view bytes, uint64_t earlier) {
  return hash64(as_bytes(bytes), earlier + bytes.size() + 1);
}

bool is_token_or_time(std::string_view word) {
  constexpr size_t kTimeDigitsMin = 10, kTokenBytesMin = 16, kTokenBytesMax = 64;
  if (word.size() < kTimeDigitsMin || word.size() > kTokenBytesMax) return false;
  if (word.find_first_not_of("0123456789.") == std::string_view::npos) return true;
  const auto is_of_token = [](unsigned char c) {
    return std::isalnum(c) || std::string_view("-_+/=").contains(static_cast<char>(c));
  };
  return word.size() >= kTokenBytesMin && std::ranges::all_of(word, is_of_token) &&
         word.find_first_of("0123456789") != std::string_view::npos;
}

bool is_among(std::string_view word, std::string_view words) {
  while (!words.empty()) {
    const std::string_view first = words.substr(0, words.find(' '));
    if (first == word) return true;
    words.remove_prefix(std::min(words.size(), first.size() + 1));
  }
  return false;
}

void add_item(std::string& list, std::string_view item, std::string_view separator) {
  if (!list.empty() && !item.empty()) list += separator;
  list += item;
}

}  // namespace kahuna::sim
