// The switch of the planted bugs. Only the patched copy of the sources includes it.
#pragma once

#include <cstdlib>
#include <string_view>

namespace kahuna {

// The environment names one bug, or none. The processes of a campaign inherit it.
inline const std::string_view kPlantedBug = [] {
  const char* name = std::getenv("KAHUNA_MUTANT");
  return name != nullptr ? name : "";
}();

}  // namespace kahuna

#define MUTANT(name) (::kahuna::kPlantedBug == #name)
