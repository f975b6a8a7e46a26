// Normalises Lua source, so that scripts that differ only in formatting compare equal.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace kahuna::gateway::redis::scripts {

// The text without comments, blanks and ";", its strings in double quotes, and names of commands in
// lower case: texts with the same result do the same. None: it is longer than kTextBytesMax, or has
// syntax that no known script uses, such as escapes in strings.
std::optional<std::string> normalise(std::string_view text);

inline constexpr size_t kTextBytesMax = size_t{16} << 10;

}  // namespace kahuna::gateway::redis::scripts
