// The options of admission. Work is an estimate of a leader's processor time (demand.h).
#pragma once

#include "runtime/time.h"

namespace kahuna::node {

struct AdmissionOptions {
  // Work in flight for greedy connections, while a modest client is active.
  Duration window = Duration::micros(400);
  // The latency of an idle cluster's write comes on top, so that distant replicas and slow disks
  // stay busy. A higher latency counts as this one.
  Duration idle_latency_max = Duration::millis(50);
  // The window while no modest client is active, for larger batches.
  Duration solo_window = Duration::millis(96);
  // A connection is modest while it has at most this much work in flight, and no backlog.
  Duration allowance = Duration::micros(128);
  // Modest connections together may have this much in flight beside the window.
  Duration reserve = Duration::millis(24);
};

}  // namespace kahuna::node
