// Reads this process' use of the machine from /proc.
#pragma once

#include "kahuna/node/api/meter.h"

namespace kahuna {

// The first call of the function must come at the start, whose time it keeps.
node::ProcessFigures measure_process();
// Quicker than measure_process(), and for any thread. 0: unknown.
size_t measure_resident_bytes();
// The processor time of the calling thread.
Duration measure_thread_time();

}  // namespace kahuna
