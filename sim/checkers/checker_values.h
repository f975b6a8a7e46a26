// Checks registers whose replies name no revisions, such as those of Redis. It compares values: no two
// writes have the same value, unless it is blank.
//
//   VAL1 a value that was seen has a write that began in time and may have taken effect;
//   VAL2 of two states of a key, one ends before the other begins;
//   VAL3 a key that was set is absent only after a delete;
//   VAL4 no two writes replace the same value that they compared;
//   VAL5 a revision that a native read names is not above the number of writes. It may be below: a pipeline shares one.
//
// A violation is certain. kOk is weaker than that of check_registers(): refused writes and `exists` are fully checked
// only where checker_search.h decides, and Judgement::undecided counts the other keys. Scans count as reads of each key.
#pragma once

#include "sim/checkers/checker.h"
#include "sim/checkers/checker_key.h"

namespace kahuna::sim {

// `search_steps_max`: for each key with few operations.
Judgement check_values(const History& history, uint64_t search_steps_max = 5'000);

// Describes the first of VAL1 to VAL5 that the key breaks. Empty: all hold.
std::string broken_value_rule(const History& history, const KeyHistory& key);

}  // namespace kahuna::sim
