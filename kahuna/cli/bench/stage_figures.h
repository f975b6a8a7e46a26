// Computes when writes reached each stage (kahuna/node/replica/state/stages.h), from two readings of the
// nodes' status.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "kahuna/cli/output/json.h"
#include "runtime/time.h"

namespace kahuna::cli {

using StatusByName = std::map<std::string, Json>;

class StageFigures {
 public:
  // Omits a node that is missing from a reading, has restarted between them, or reports no stages.
  StageFigures(const StatusByName& before, const StatusByName& after);

  std::string text() const;
  std::string json() const;

 private:
  struct Stage {
    std::string name;
    uint64_t count = 0, nanos = 0;
    std::vector<uint64_t> counts;  // by range
  };

  // False: the two cannot be compared.
  bool add(const Json& before, const Json& after);
  // The mean, the median, and the 90th, 99th and 99.9th percentile.
  std::vector<Duration> times_of(const Stage& stage) const;
  Duration percentile(const Stage& stage, double share) const;

  std::vector<uint64_t> bounds_us_;
  std::vector<Stage> stages_;
  std::vector<std::string> counted_, left_out_;  // names of nodes
};

}  // namespace kahuna::cli
