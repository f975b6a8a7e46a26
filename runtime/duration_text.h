// Parses durations such as "1h30m", for the command line and for HTTP.
#pragma once

#include <optional>
#include <string_view>

#include "runtime/time.h"

namespace kahuna {

// Reads "500ms", "1.5h", "1h30m" or "10 minutes", rounded to milliseconds. A number without a unit
// counts `bare_unit`. Returns nothing for other text, for more than 100 years, and for a time above
// zero that would be rounded to zero.
std::optional<Duration> parse_duration(std::string_view text,
                                       Duration bare_unit = Duration::seconds(1));

}  // namespace kahuna
