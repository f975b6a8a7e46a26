// Decodes the percent-encoded parts of a URL.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace kahuna::gateway::http {

// The parameters after the ?, decoded. A name without = has the value "".
using Query = std::map<std::string, std::string>;

// Both return nothing for a malformed escape. A query must not give one name two different values.
std::optional<std::string> decoded(std::string_view text, bool plus_is_blank);
std::optional<Query> read_query(std::string_view text);

}  // namespace kahuna::gateway::http
