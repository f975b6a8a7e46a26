#include "kahuna/gateway/v1/json_pieces.h"

#include <algorithm>

namespace kahuna::gateway::v1 {

size_t JsonPieces::find_cut(std::string_view text) {
  bool is_list = !list_.empty();  // the value at the depth 2
  int depth = is_list ? 2 : 0;
  char last = '[';
  for (size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '"') {
      const size_t first = at;
      for (++at; at < text.size() && text[at] != '"'; ++at) at += text[at] == '\\' ? 1 : 0;
      if (depth == 1) list_ = text.substr(first, at + 1 - first);
    } else if (c == '{' || c == '[') {
      if (++depth == 2) is_list = c == '[';
    } else if (c == '}' || c == ']') {
      --depth;
    } else if (c == ',' && depth == 2 && is_list && at >= piece_bytes_ && last != '[') {
      const size_t item = text.find_first_not_of(" \t\r\n", at + 1);
      if (item != std::string_view::npos && text[item] != ']') return at;
    }
    if (c > ' ') last = c;
  }
  return text.size();
}

std::optional<std::string> JsonPieces::next(size_t bytes_max) {
  std::string piece = list_.empty() ? "" : "{" + std::string(list_) + ":[";
  const size_t cut = find_cut(rest_.substr(0, bytes_max + 1));
  if (cut > bytes_max) return std::nullopt;
  piece.append(rest_.substr(0, cut)).append(cut < rest_.size() ? "]}" : "");
  rest_.remove_prefix(std::min(cut + 1, rest_.size()));
  return piece;
}

}  // namespace kahuna::gateway::v1
