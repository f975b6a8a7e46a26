// Puts the requests of one Redis or HTTP connection on the timeline, since their libraries report
// no calls. A call lasts from a write to the next data, so a pipeline counts as one call.
#pragma once

#include <optional>
#include <string_view>

#include "sim/application/timeline.h"

namespace kahuna::sim {

class WireCalls {
 public:
  WireCalls(Timeline& timeline, const Machine& machine, uint16_t port)
      : timeline_(timeline), machine_(machine), port_(port) {}

  void on_send(std::string_view bytes);
  void on_data(std::string_view bytes);
  void on_close();

 private:
  Timeline& timeline_;
  const Machine& machine_;
  const uint16_t port_;
  std::optional<uint64_t> call_;
};

}  // namespace kahuna::sim
