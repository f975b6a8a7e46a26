// This node's figures of the last hour, so that the dashboard has them when it opens.
#pragma once

#include <deque>
#include <string>

#include "kahuna/node/routing/service.h"

namespace kahuna::node {

class History {
 public:
  // Both outlive it. A zero interval keeps nothing.
  History(Host& host, Service& service, Duration interval);
  // The samples of figures_json() (loops/status.h) as a JSON array, the oldest first.
  std::string json() const;

 private:
  void sample();

  Clock& clock_;
  Service& service_;
  const Duration interval_;
  std::deque<std::string> samples_;
  Timer timer_{clock_};
};

}  // namespace kahuna::node
