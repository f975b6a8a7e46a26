// The switch of the planted bugs. Only the patched copy of the sources includes it.
#pragma once

#include <cstdlib>
#include <string>

namespace kahuna {

// The environment names the bugs, with commas between them. The processes of a campaign inherit it.
inline bool is_planted(const std::string& bug) {
  const char* names = std::getenv("KAHUNA_MUTANT");
  return names != nullptr && ("," + std::string(names) + ",").contains("," + bug + ",");
}

}  // namespace kahuna

#define MUTANT(name)                                       \
  ([] {                                                    \
    static const bool is_on = ::kahuna::is_planted(#name); \
    return is_on;                                          \
  }())
