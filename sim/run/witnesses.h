// The witnesses of a violation are the operations that its text names, as "#12".
#pragma once

#include <set>
#include <string>

#include "sim/workloads/request_log.h"

namespace kahuna::sim {

std::set<OperationNumber> witnesses_in(const std::string& violation, const History& history);
// The requests and replies of the last witnesses, in lines for people. Empty: the log has none.
std::string requests_of_witnesses(const std::string& violation, const History& history,
                                  const RequestLog& log);

}  // namespace kahuna::sim
