// Checks one round of the workload `contention`. README.md lists the rules.
#pragma once

#include "sim/checkers/checker.h"
#include "sim/contention/transcript.h"

namespace kahuna::sim::contention {

// The kind of a violation is "contention", or "progress" for the rules of Round::must_progress.
Judgement check_round(const Round& round);
// One line for people.
std::string describe(const Request& request);

}  // namespace kahuna::sim::contention
