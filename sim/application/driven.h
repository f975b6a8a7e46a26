// An application in another process, to which the simulator lends sockets and clocks in lock-step.
// docs/reference/driver-protocol.md lists the events and the commands.
//
//   DRV1 simulated time stands still from an event until the driver's `idle`;
//   DRV2 every command enters the run's hash, except for the text of `fail`, which may hold addresses.
#pragma once

#include <memory>
#include <string>

#include "sim/application/simulation.h"

namespace kahuna::sim {

// `socket`: the path at which the driver listens.
std::unique_ptr<Application> driven_application(std::string socket);

}  // namespace kahuna::sim
