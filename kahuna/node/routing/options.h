// The options for admitting and measuring requests.
#pragma once

#include "kahuna/node/admission/options.h"
#include "kahuna/node/api/maintenance/readiness_polls.h"
#include "kahuna/node/api/meter.h"
#include "kahuna/node/api/options.h"

namespace kahuna::node {

struct RoutingOptions : virtual SharedOptions {
  // On each loop: in flight, and again as many that wait for admission. Beyond it kOverloaded.
  size_t requests_max = 65'536;
  AdmissionOptions admission;
  // For the requests, replies and open transactions of all clients (runtime/memory_budget.h).
  size_t request_memory_bytes = size_t{512} << 20;
  // A client's request took longer than that.
  Duration slow_request = Duration::seconds(1);
  Meter::ReportSlow on_slow_request;
  std::function<ProcessFigures()> measure_process;  // for metrics
  // A stopping node reports itself unready for so long, and serves meanwhile.
  Duration stop_delay = Duration::seconds(2);
  std::shared_ptr<ReadinessPolls> readiness_polls;  // set by Node::start()
};

}  // namespace kahuna::node
