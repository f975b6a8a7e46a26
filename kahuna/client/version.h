// The release of this client. clients/generate.py writes the number.
#pragma once

#include <string_view>

namespace kahuna::client {

inline constexpr std::string_view kVersion = "0.5.0";

}  // namespace kahuna::client
