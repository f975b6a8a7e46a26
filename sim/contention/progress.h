// The rules of progress for a round without faults. README.md lists them.
#pragma once

#include <optional>

#include "sim/contention/transcript.h"

namespace kahuna::sim::contention {

// Returns the first violation.
std::optional<std::string> check_progress(const Round& round);

}  // namespace kahuna::sim::contention
