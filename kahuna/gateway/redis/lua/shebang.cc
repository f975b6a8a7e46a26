#include "kahuna/gateway/redis/lua/shebang.h"

#include <algorithm>
#include <string>

namespace kahuna::gateway::redis::lua {
namespace {

// Skips leading separators. Empty at the end of `rest`.
std::string_view take_word(std::string_view& rest, std::string_view separators) {
  rest.remove_prefix(std::min(rest.find_first_not_of(separators), rest.size()));
  const std::string_view word = rest.substr(0, rest.find_first_of(separators));
  rest.remove_prefix(word.size());
  return word;
}

std::unexpected<Error> refuse_word(const char* message, std::string_view word) {
  return fail(ErrorCode::kInvalid, message + std::string(word.substr(0, 128)));
}

}  // namespace

Result<Shebang> parse_shebang(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r", kOption = "flags=";
  constexpr std::string_view kFlags[] = {"no-writes", "allow-oom", "allow-stale", "no-cluster",
                                         "allow-cross-slot-keys"};
  if (!text.starts_with("#!")) return Shebang{.body = text};
  const size_t end = text.find('\n');
  if (end == std::string_view::npos) return fail(ErrorCode::kInvalid, "Invalid script shebang");
  Shebang shebang{.body = text.substr(end)};
  std::string_view line = text.substr(0, end);
  if (const std::string_view engine = take_word(line, kBlanks); engine != "#!lua")
    return refuse_word("Unexpected engine in script shebang: ", engine);
  for (std::string_view option; !(option = take_word(line, kBlanks)).empty();) {
    if (!option.starts_with(kOption)) return refuse_word("Unknown lua shebang option: ", option);
    option.remove_prefix(kOption.size());
    for (std::string_view flag; !(flag = take_word(option, ",")).empty();) {
      if (std::ranges::find(kFlags, flag) == std::end(kFlags))
        return refuse_word("Unexpected flag in script shebang: ", flag);
      shebang.no_writes |= flag == "no-writes";
    }
  }
  return shebang;
}

}  // namespace kahuna::gateway::redis::lua
