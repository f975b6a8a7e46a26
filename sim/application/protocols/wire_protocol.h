// The part of WireCalls (wire_calls.h) that knows one protocol.
#pragma once

#include <string>
#include <string_view>

#include "sim/application/timeline.h"

namespace kahuna::sim {

struct WireOutput {
  std::string bytes;     // for the node
  bool is_step = false;  // they have more than a handshake, so a fault may aim at them
};

class WireProtocol {
 public:
  // A request without a reply.
  struct Waiting {
    uint64_t call = 0;
    TrueTime since;
    bool is_handshake = false;
  };

  virtual ~WireProtocol() = default;
  // A request shows under the machine that sends its last byte.
  virtual WireOutput on_send(const Machine& caller, std::string_view bytes) = 0;
  virtual void on_data(std::string_view bytes) = 0;
  // The connection has ended, by the client's will unless `is_lost`. The caller ends these calls.
  virtual std::vector<Waiting> on_end(bool is_lost) = 0;
};

// Adds a line for something that has arrived without a request.
inline void record_arrival(Timeline& timeline, const Machine& machine, std::string text,
                           CallOutcome outcome = CallOutcome::kOk) {
  const CallRequest line{.text = std::move(text), .role = CallRequest::Role::kOther};
  timeline.end(timeline.begin(machine, line), {outcome});
}

}  // namespace kahuna::sim
