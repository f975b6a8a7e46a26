#include "net/codec/http/url.h"

#include <algorithm>
#include <charconv>
#include <cstdint>

namespace kahuna::gateway::http {

std::optional<std::string> decoded(std::string_view text, bool plus_is_blank) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '+' && plus_is_blank) {
      out += ' ';
    } else if (text[i] != '%') {
      out += text[i];
    } else {
      uint8_t byte = 0;
      const char* begin = text.data() + i + 1;
      if (i + 2 >= text.size() || std::from_chars(begin, begin + 2, byte, 16).ptr != begin + 2)
        return std::nullopt;
      out += static_cast<char>(byte);
      i += 2;
    }
  }
  return out;
}

std::optional<Query> read_query(std::string_view text) {
  Query query;
  while (!text.empty()) {
    const std::string_view part = text.substr(0, text.find('&'));
    text.remove_prefix(std::min(text.size(), part.size() + 1));
    const size_t equals = std::min(part.find('='), part.size());
    const auto name = decoded(part.substr(0, equals), /*plus_is_blank=*/true);
    const auto value =
        decoded(part.substr(std::min(equals + 1, part.size())), /*plus_is_blank=*/true);
    if (!name || !value) return std::nullopt;
    if (!name->empty() && query.emplace(*name, *value).first->second != *value) return std::nullopt;
  }
  return query;
}

}  // namespace kahuna::gateway::http
