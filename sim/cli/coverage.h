// `kahuna sim --coverage`: how often a campaign has reached each SOMETIMES and fired each FAULT_POINT.
#pragma once

#include <map>
#include <string>

#include "sim/cli/command_child.h"

namespace kahuna::sim {

// kInvalid: the run selects probes or fault points by a word that none has in its name.
Result<> check_probe_words(const RunOptions& run);

class Coverage {
 public:
  Coverage();
  void add(const ChildReport& seed);
  // A line for each probe, and a summary. A probe is rare below ten hits in 1,000 seeds.
  std::string text() const;

 private:
  struct Count {
    uint64_t seeds = 0, hits = 0;
  };
  std::map<std::string, Count> counts_;  // fault points begin with "point:"
  uint64_t seeds_ = 0;
};

}  // namespace kahuna::sim
