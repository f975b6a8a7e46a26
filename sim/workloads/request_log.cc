#include "sim/workloads/request_log.h"

#include "runtime/fiber_id.h"

namespace kahuna::sim {

OperationNumber RequestLog::on_begin(OperationNumber number) {
  if (const uint64_t fiber = running_fiber_id()) fibers_[number] = fiber;
  return number;
}

void RequestLog::add(Describe describe) {
  entries_[running_fiber_id()].push_back({history_.events(), std::move(describe)});
}

std::vector<std::string> RequestLog::requests_of(OperationNumber number) const {
  std::vector<std::string> lines;
  const auto fiber = fibers_.find(number);
  if (fiber == fibers_.end() || !entries_.contains(fiber->second)) return lines;
  const Operation& op = history_.operations()[number];
  for (const Entry& entry : entries_.at(fiber->second))
    if (entry.after >= op.invoked && (op.completed == 0 || entry.after < op.completed))
      for (std::string& line : entry.describe()) lines.push_back(std::move(line));
  return lines;
}

}  // namespace kahuna::sim
