#include "kahuna/gateway/redis/script_text.h"

#include <algorithm>

#include "kahuna/gateway/redis/text.h"

namespace kahuna::gateway::redis::scripts {
namespace {

constexpr std::string_view kBlanks = " \t\r\n\v\f;", kOperators = "=~<>.";

bool is_name_char(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
}

// Where the comment ends that begins with `rest`. npos: it is of a kind that is not read.
size_t comment_end(std::string_view rest) {
  if (rest.starts_with("--[=")) return std::string_view::npos;
  if (!rest.starts_with("--[[")) return std::min(rest.find('\n'), rest.size());
  const size_t end = rest.find("]]");
  return end == std::string_view::npos ? end : end + 2;
}

// How many characters from the front belong together.
size_t token_size(std::string_view rest) {
  const auto run = [&](auto belongs) {
    return static_cast<size_t>(std::find_if_not(rest.begin(), rest.end(), belongs) - rest.begin());
  };
  if (is_name_char(rest[0])) return run(is_name_char);
  return std::max<size_t>(run([](char c) { return kOperators.contains(c); }), 1);
}

}  // namespace

std::optional<std::string> normalise(std::string_view text) {
  if (text.size() > kTextBytesMax) return std::nullopt;
  std::string result;
  for (size_t at = 0; at < text.size();) {
    const std::string_view rest = text.substr(at);
    if (kBlanks.contains(rest[0])) {
      ++at;
    } else if (rest.starts_with("--")) {
      const size_t end = comment_end(rest);
      if (end == std::string_view::npos) return std::nullopt;
      at += end;
    } else if (rest[0] == '"' || rest[0] == '\'') {
      const size_t end = rest.find(rest[0], 1);
      if (end == std::string_view::npos) return std::nullopt;
      std::string value(rest.substr(1, end - 1));
      if (value.find_first_of("\\\"\n") != std::string::npos) return std::nullopt;
      if (result.ends_with("call ( ")) value = lower_case(value);
      result.append("\"").append(value).append("\" ");
      at += end + 1;
    } else if (rest.starts_with("[[") || rest.starts_with("[=")) {
      return std::nullopt;  // a string in long brackets
    } else {
      const size_t size = token_size(rest);
      result.append(rest.substr(0, size)).append(" ");
      at += size;
    }
  }
  return result;
}

}  // namespace kahuna::gateway::redis::scripts
