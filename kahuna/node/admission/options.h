// The options of admission. Work is an estimate of a leader's processor time (demand.h).
#pragma once

#include "runtime/time.h"

namespace kahuna::node {

struct AdmissionOptions {
  // The time that admitted requests may spend behind each other, at loops, disks and links.
  Duration delay = Duration::millis(100);
  // The same, while a sparse client (flow.h) is active.
  Duration delay_beside_sparse = Duration::millis(1);
  // A higher latency of an idle cluster counts as this one.
  Duration idle_latency_max = Duration::millis(50);
  // The least work in the window. A pool with more in flight is a bulk load.
  Duration window_min = Duration::micros(400);
  // A connection with more work in flight is a bulk load.
  Duration allowance = Duration::micros(128);
};

}  // namespace kahuna::node
