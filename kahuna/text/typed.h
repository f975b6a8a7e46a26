// Reads numbers, sizes and tokens that a person has typed or pasted, for flags, variables, files and
// query parameters. White space at the ends does not count. Numbers are decimal, and a point is a
// decimal point. Errors are kInvalid, and name the cause. runtime/duration_text.h reads durations.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "runtime/error.h"

namespace kahuna::text {

// Without blanks, line ends, no-break spaces and byte-order marks at its ends.
std::string_view trimmed(std::string_view text);

Result<int64_t> read_integer(std::string_view typed, int64_t least = INT64_MIN,
                             int64_t most = INT64_MAX);
Result<uint64_t> read_count(std::string_view typed);
// Bytes, from "1048576", "512KiB", "1.5 GB" or "10Gi". A letter alone counts in powers of 1,024.
Result<uint64_t> read_size(std::string_view typed);
// The likely cause for refusing a duration, as " (it has …)"; empty if none is known.
std::string duration_flaw(std::string_view typed);

// The error does not show the token.
Result<std::string_view> read_token(std::string_view typed);
// A password keeps its bytes. Returns a sentence on white space at its ends; empty without any.
std::string password_flaw(std::string_view password);

}  // namespace kahuna::text
