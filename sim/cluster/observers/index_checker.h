// Checks a replica's names and counts (kahuna/partition/indexes/derived.h) against its records. Now and then it lists and
// counts all keys at some time, and compares the results with a read of every key that was ever written.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "kahuna/partition/state/state_machine.h"

namespace kahuna::sim {

class IndexChecker {
 public:
  // After each entry. The engine may have dropped versions below `horizon`. Returns a violation.
  std::optional<std::string> on_apply(partition::StateMachine& state, Timestamp horizon);

 private:
  std::set<std::string> positions_;  // of keys
  uint64_t credit_ = 0, checks_ = 0;
  Timestamp earlier_;  // a version of the last check
};

}  // namespace kahuna::sim
