// Runs the processes of simulate() as fibers inside the simulator.
#pragma once

#include <memory>

#include "sim/application/simulation.h"
#include "sim/testing/simulate.h"

namespace kahuna::sim::app {

std::unique_ptr<Application> fiber_application(Body test);

}  // namespace kahuna::sim::app
