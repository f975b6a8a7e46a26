// Properties of an Address (runtime/host.h) that need no resolver.
#pragma once

#include <string_view>

namespace kahuna {

// A wildcard means every address of a machine, so a peer cannot dial it.
inline bool is_wildcard(std::string_view host) {
  return host == "0.0.0.0" || host == "0" || host == "::" || host == "::0";
}

}  // namespace kahuna
