// The requests and replies of Redis, REST and gRPC as their protocols spell them. A History has only
// their meaning. A request belongs to the operations that its fiber has open.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "sim/history/history.h"

namespace kahuna::sim {

class RequestLog {
 public:
  // Gives a line for each request, with its reply. It runs only for a report, and owns its data.
  using Describe = std::function<std::vector<std::string>()>;

  explicit RequestLog(const History& history) : history_(history) {}

  // Both are for the running fiber. The first returns its argument.
  OperationNumber on_begin(OperationNumber number);
  void add(Describe describe);
  std::vector<std::string> requests_of(OperationNumber number) const;

  // A client has used this public operation or option (sim/cli/public_calls.h).
  void count(const std::string& call) { ++counts_[call]; }
  const std::map<std::string, uint64_t>& counts() const { return counts_; }

 private:
  struct Entry {
    EventNumber after;  // the last event of the history before it
    Describe describe;
  };

  const History& history_;
  std::map<OperationNumber, uint64_t> fibers_;
  std::map<uint64_t, std::vector<Entry>> entries_;  // by fiber
  std::map<std::string, uint64_t> counts_;
};

}  // namespace kahuna::sim
